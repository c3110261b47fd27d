#!/usr/bin/env bash
# The provisioner deletes only the directory that it has recorded, in the cluster that it has recorded, and only while
# no other volume and no waiting clone needs it.
needs="etcd kube-apiserver kube-controller-manager kubectl"
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"
mount_options=inode32 # the numbers that stat shows then change with each mount
start_store_and_account
root=$work/toy/volumes
# new_volumes NAME...: each one has a file with its name, and an entry in `pv`.
declare -A pv
new_volumes() {
    local name
    for name; do claim "$name" 2Mi; done
    provision
    for name; do
        await_bound "$name"
        pv[$name]=$(volume_of "$name")
        echo "$name" >"$root/${pv[$name]}/file"
    done
}
is_kept() { prints "$1" cat "$root/${pv[$1]}/file" && prints null of_volume "${pv[$1]}" .metadata.deletionTimestamp; }
is_deleted() { wait_for 30 is_gone "$volumes/${pv[$1]}" && [ ! -e "$root/${pv[$1]}" ]; }

# ---- the parent of the volumes is closed, whoever has made it ----
install -d -o 1000 -m 755 "$root"
setfacl -m u:65534:rwx "$root"
new_volumes shared replaced moved
prints 0:700 stat -c %u:%a "$root" || fail "other users can enter the volumes"

# ---- the pod gets nothing of its node but the store ----
prints '[["/mnt/toy"],[]]' jq -c '.spec.template.spec | [[.volumes[].hostPath.path // empty],
    [.containers[].volumeMounts[].mountPropagation // empty]]' <(kubectl -n toystore get deployment toystore-provision -o json) ||
    fail "the pod mounts more of its node, or needs shared mounts"

# ---- every spelling of a path, whatever the annotation claims ----
shared=$root/${pv[shared]}
mkdir -p "$shared/sub" "$work/bound" "$work/host/srv" "$work/host$work"
ln -s "volumes/${pv[shared]}" "$work/toy/relative"
ln -s "$shared/sub" "$work/toy/absolute"
ln -s absolute/../.. "$work/toy/up"
ln -s relative "$work/toy/new"$'\nline'
ln -s /etc "$shared/out"
ln -s "$shared" "$work/host/srv/app"
ln -s loop "$work/toy/loop"
mount --bind "$shared" "$work/bound"
release shared
keeps_for() { # PATH [OPTION...]
    static_volume other "$1"
    kubectl annotate pv other toystore/unrelated=true >/dev/null
    "${provisioner[@]}" "${@:2}" --once "$work/toy" 2>"$work/out"
    is_kept shared && grep -q 'other uses the same directory' "$work/out" || die "a volume at $1: $(cat "$work/out")"
    kubectl delete pv other >/dev/null
}
for path in "$work//toy/./volumes//${pv[shared]}/" "$root/." "$work/toy" / "/elsewhere/${pv[shared]}" \
    "$work/toy"/{relative{,/later,/out},absolute,up} "$work/toy/new"$'\nline'; do
    keeps_for "$path"
done
# The manifest of release 0.4.0 shows the provisioner its node's root.
keeps_for /srv/app --host-root "$work/host"
keeps_for "$work/bound" --host-root /
umount "$work/bound"
start_mount dead --seed "$(host 1)" --host "$(host 8)" --secret-file "$secret_file"
kill_node dead
static_volume unknown "$work/dead/relative"
"${provisioner[@]}" --host-root / --once "$work/toy" 2>>"$work/provision.log"
is_kept shared && has_event "${pv[shared]}" 'cannot tell whether the volume unknown' >/dev/null || fail "a path that cannot be resolved"
umount -l "$work/dead"
static_volume longer "${shared}2"
static_volume loop "$work/toy/loop"
static_volume sibling "$root/${pv[moved]}"
"${provisioner[@]}" --host-root / --once "$work/toy" 2>>"$work/provision.log" && is_deleted shared ||
    fail "unrelated volumes prevent a deletion with --host-root"
kubectl delete pv unknown >/dev/null

# ---- paths that leave the store ----
new_volumes doubted
release doubted
refuses_for() { # NAMES
    provision
    is_kept doubted && has_event "${pv[doubted]}" "overwrite pv $1 toystore/unrelated=true" >/dev/null ||
        die "no refusal for the volumes $1"
}
ln -s /srv/app "$work/toy/leaves"
ln -s ../elsewhere "$work/toy/climbs"
static_volume absent /srv/absent
static_volume climbs "$work/toy/climbs"
static_volume leaves "$work/toy/leaves/data"
static_volume prefix "$work/toy2"
static_volume with-class /srv/disk
patch_volume with-class '{"spec": {"storageClassName": "disks"}}'
api POST /apis/storage.k8s.io/v1/storageclasses '{"metadata": {"name": "disks"}, "provisioner": "example.com/disks"}' >/dev/null
kubectl annotate pv absent toystore/unrelated=false >/dev/null
refuses_for "absent climbs leaves prefix with-class"
kubectl annotate storageclass disks toystore/unrelated=true >/dev/null
refuses_for "absent climbs leaves prefix"
# The advice is a whole command, however long the names are.
long=$(printf 'x%0251d' 0)
for i in 1 2 3; do static_volume "$long$i" "/srv/$i"; done
for i in 1 2 3; do
    refuses_for "$([ "$i" != 1 ] || echo 'absent climbs leaves prefix ')$long$i"
    follow_advice "${pv[doubted]}"
done
provision && is_deleted doubted || fail "unrelated volumes prevent a deletion"
kubectl delete pv longer loop sibling absent climbs leaves prefix with-class "$long"{1,2,3} >/dev/null

# ---- another directory of the same name ----
mv "$root/${pv[replaced]}" "$work/toy/original"
cp -a "$work/toy/original" "$root/${pv[replaced]}"
release replaced
provision
is_kept replaced || fail "a directory is deleted for its name"
follow_advice "${pv[replaced]}"
provision && is_deleted replaced || fail "the advice for a replaced directory"

# ---- another cluster at the mount point ----
new_volumes stays
release moved
request stays 3Mi
claim later 1Mi
unmount_store
start_mount toy --data "$work/other" --host "$(host 7)" --secret-file "$secret_file"
mkdir -p "$root"/{"${pv[moved]}","${pv[stays]}"}
echo moved >"$root/${pv[moved]}/file"
provision
for name in "${pv[moved]}" stays later; do
    has_event "$name" 'is in the toystore cluster' >/dev/null || fail "$name is served from another cluster"
done
is_kept moved || fail "a directory of another cluster is deleted"
unmount_store
mount_store -o acl
provision && is_deleted moved || fail "with the right cluster"

# ---- a claim is renamed between two passes ----
new_volumes old reused wanted retained
patch_volume "${pv[retained]}" '{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}'
release retained
released_at=$EPOCHSECONDS
claim from-old 2Mi "$(clone_of old)"
claim from-reused 2Mi "$(clone_of reused)"
claim too-small 1Mi "$(clone_of wanted)"
for name in old reused wanted; do release $name; done
claim reused 2Mi
until [ "$EPOCHSECONDS" != "$released_at" ]; do sleep 0.1; done
claim too-late 2Mi "$(clone_of retained)"
provision
provision
for name in old reused; do
    prints $name cat "$root/$(volume_of from-$name)/file" && is_deleted $name || fail "the clone of the deleted claim $name"
done
is_kept wanted && has_event "${pv[wanted]}" default/too-small >/dev/null || fail "the source of a waiting clone"
has_event too-late 'not a bound claim' >/dev/null || fail "a new claim gets the data of a retained volume"
kubectl delete pvc too-small too-late >/dev/null
patch_volume "${pv[retained]}" '{"spec": {"persistentVolumeReclaimPolicy": "Delete"}}'
provision && wait_for 30 is_tidy || fail "after the clones"

# ---- names that look like the provisioner's ----
claim occupied 1Mi
occupied=$(volume_of occupied) id=pvc-00000000-0000-0000-0000-000000000000
foreign=("$root"/{"$occupied",$id}{,.new,.clone} "$root"/.work/{$id,trash-1,deleted-1-1}/tree)
mkdir -p "${foreign[@]}"
echo "$(stat -c %i "$root/.work/$id") of-another-kubernetes" >"$root/.work/$id/owner"
for name in "provision-$occupied-1" deleted-1-1; do ts 1 snapshot "$name" >/dev/null; done
provision
await_bound occupied
release occupied
provision
ls -d "${foreign[@]}" >/dev/null || fail "a directory without a record is deleted"
prints "provision-$occupied-1 deleted-1-1" named_snapshots || fail "a snapshot without a record is released"
