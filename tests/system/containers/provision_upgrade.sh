#!/usr/bin/env bash
# Today's provisioner serves the volumes of release 0.3.0, and finishes that provisioner's work, in a cluster that stays
# on protocol version 7. The old provisioner can then return.
needs="etcd kube-apiserver kube-controller-manager kubectl"
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"
old=$("$here/../upgrade/build_release.sh" "$BUILD" 7) || exit
git -C "$shipped" archive 95fcf4e7 toystore-provision{,.jq} | tar -x -C "$work" || die "no old provisioner"
old_provision() {
    PATH=${1:+$1:}$old:$PATH setsid --wait "$work/toystore-provision" --secret-file "$secret_file" --once "$work/toy" || :
} 2>>"$work/old.log"
mount --mkdir -t tmpfs -o size=400M none "$work/d1"
TOYSTORED=$old/toystored MOUNT_TOYSTORE=$old/mount.toystore start_store_and_account
root=$work/toy/volumes

for name in a replaced; do claim $name 1Mi; done
old_provision
for name in a replaced; do await_bound $name; done
a=$(volume_of a) replaced=$(volume_of replaced)
echo data >"$root/$a/file"

# ---- a clone that the upgrade interrupts ----
claim b 1Gi "$(clone_of a)"
b=$(volume_of b)
mkdir "$work/bin"
printf '#!/bin/sh\n%s "$@"\nkill -9 0\n' "$(command -v cp)" | install /dev/stdin "$work/bin/cp"
old_provision "$work/bin"
[[ -d $root/$b.new && -n $(named_snapshots) ]] || die "the old provisioner has left nothing"
provision || fail "the clone fails"
await_bound b
prints data cat "$root/$b/file" && is_tidy || fail "the clone of an old volume"

# ---- expansion and deletion, with the administrator's settings ----
mkdir "$root/$a"/{inner,link}
ts 1 quota "volumes/$a" 1M 500
for name in inner link; do ts 1 quota "volumes/$a/$name" 1M; done
for name in '' /inner; do ts 1 class "volumes/$a$name" --compress off; done
mv "$root/$a/link" "$work/toy/rescued"
ln -s "../$b" "$root/$a/link"
request a 2Mi
provision
prints '[2097152,500]' jq -c '.[0] | [.bytes, .files]' <(ts 1 --json quota "volumes/$a") || fail "the expanded quota"
echo last >"$root/$a/last"
release a
provision && wait_for 30 is_gone "$volumes/$a" && [ ! -e "$root/$a" ] || fail "an old volume is not deleted"
prints '[]' ts 1 --json class || fail "the volume has left a class"
ts 1 quota rescued none || fail "a directory outside the volume has lost its quota"
ts 1 undelete "volumes/$a" 2>/dev/null && prints last cat "$root/$a/last" || fail "undelete lacks the last write"
rm -r "${root:?}/$a"

# ---- an old volume's directory is not known by its name either ----
rmdir "$root/$replaced"
release replaced
provision
has_event "$replaced" 'records no cluster' >/dev/null || fail "a volume is deleted that may be in another cluster"
mkdir "$root/$replaced"
provision
[ -d "$root/$replaced" ] || fail "a directory is deleted for its name"
follow_advice "$replaced"
provision

# ---- the snapshots end after a day ----
prints 2 wc -w < <(named_snapshots) || fail "the snapshots of two deletions"
echo "unset EPOCHSECONDS; EPOCHSECONDS=$((EPOCHSECONDS + 25 * 3600))" >"$work/tomorrow"
BASH_ENV=$work/tomorrow provision && wait_for 30 is_tidy || fail "a day after the deletions"

# ---- the way back ----
claim c 1Mi
provision
await_bound c
release c
old_provision
wait_for 30 is_tidy || fail "the old provisioner does not delete a new volume"

# ---- a full store gets its space back, even if a quota allows no work directory ----
claim d 1Mi
provision
await_bound d
release d
provision
fill_disk
ts 1 quota volumes 1M 1
is_full() { ! mkdir "$root/$b/$SRANDOM"; }
wait_for 60 is_full || die "the quota is not enforced"
release b
provision
ts 1 quota volumes none
wait_for 30 is_tidy || fail "a full store keeps a volume or a snapshot"
prints 7 jq .protocol "$work/toy/.toystore/status" || fail "the protocol version"
