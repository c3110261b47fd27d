#!/usr/bin/env bash
# What the provisioner must not do: work without the mount, delete a foreign or retained volume, clone without a
# snapshot, or let one bad or slow claim stop the others.
needs="etcd kube-apiserver kube-controller-manager kubectl"
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"
start_store_and_account
root=$work/toy/volumes

# new_class NAME JQ: a changed copy of the shipped storage class.
new_class() {
    local classes=/apis/storage.k8s.io/v1/storageclasses
    api POST $classes "$(api GET $classes/toystore | jq ".metadata = {name: \"$1\"} | $2")" >/dev/null || die "class $1"
}
new_class kept '.reclaimPolicy = "Retain"'
new_class tuned '.parameters = {speed: "high"}'
new_class other '.provisioner = "example.com/other"'

# ---- bad claims get an event, and the good ones a volume ----
claim block 1Mi '.volumeMode = "Block"'
claim from-snapshot 1Mi '.dataSource = {apiGroup: "snapshot.storage.k8s.io", kind: "VolumeSnapshot", name: "s"}'
claim from-nothing 1Mi "$(clone_of nothing)"
claim huge 100Pi
claim selects 1Mi '.selector = {matchLabels: {a: "b"}}'
claim tuned 1Mi '.storageClassName = "tuned"'
claim other 1Mi '.storageClassName = "other"'
for name in source doomed twin changed; do claim $name 2Mi; done
claim retained 1Mi '.storageClassName = "kept"'
provision && fail "a pass with failures exits with 0"
for name in source doomed twin changed retained; do await_bound $name; done
claim from-kept 1Mi "$(clone_of retained)"
claim small 1Mi "$(clone_of source)"
provision
while read -r name text; do
    has_event "$name" "$text" >/dev/null || fail "$name has no event '$text'"
    api DELETE "$claims/$name" >/dev/null
    wait_for 30 is_gone "$claims/$name" || fail "$name cannot be deleted"
done <<'END'
block block volumes are not supported
from-snapshot a VolumeSnapshot is not supported
from-nothing is not a bound claim
from-kept for the same storage class
small request at least 2Mi
huge over the limit
selects remove the selector
tuned has parameters
other example.com/other
END
is_tidy || fail "a refused claim has left something"

# ---- without the mount, nothing is created or deleted ----
doomed=$(volume_of doomed)
release doomed
claim waits 1Mi
unmount_store
mkdir -p "$root/$doomed" "$work/toy/.toystore"
echo "{\"rpc_address\": \"$(host 1):3001\"}" >"$work/toy/.toystore/status" # as in a copy of the mount
before=$(find "$work/toy" && api GET "$volumes" | jq .items)
timeout 60 "${provisioner[@]}" "$work/toy" 2>"$work/out"
[ $? = 1 ] && grep -q 'not the root of a toystore mount' "$work/out" || fail "without the mount: $(cat "$work/out")"
[ "$before" = "$(find "$work/toy" && api GET "$volumes" | jq .items)" ] || fail "something has changed without the mount"
rm -r "$root" "$work/toy/.toystore"

# ---- a wrong secret deletes nothing; a clone needs snapshots ----
mount_store
(umask 077 && toystore secret >"$work/wrong")
"${provisioner[@]}" --secret-file "$work/wrong" --once "$work/toy" 2>>"$work/provision.log" && fail "a wrong secret works"
[ -d "$root/$doomed" ] || fail "a directory is deleted, although its quota could not be"
claim copy 2Mi "$(clone_of source)"
ts 1 config history off >/dev/null
provision
has_event copy 'a clone needs snapshots' >/dev/null && [ ! -e "$root/$(volume_of copy)" ] || fail "a clone without a snapshot"
ts 1 config history on >/dev/null 2>&1
provision || fail "the pass fails"
await_bound copy
wait_for 30 is_tidy || fail "after the mount has returned"

# ---- a slow clone delays no other claim, and goes if its claim does ----
mkdir "$work/slow"
cat >"$work/slow/toystore" <<END
#!/bin/bash
[[ "\$*" != *" cp -r "* ]] || { echo \$\$ >>$work/clones; until [ -e $work/go ]; do sleep 0.1; done; }
exec $(command -v toystore) "\$@"
END
chmod +x "$work/slow/toystore"
has_clones() { [ "$(wc -l <"$work/clones")" = "$1" ]; }
claim slow 2Mi "$(clone_of source)"
claim unwanted 2Mi "$(clone_of source)"
PATH=$work/slow:$PATH "${provisioner[@]}" "$work/toy" 2>>"$work/provision.log" &
pid_of[provisioner]=$!
wait_for 60 has_clones 2 || die "the clones do not start"
api DELETE "$claims/unwanted" >/dev/null
claim quick 1Mi
await_bound quick
wait_for 60 is_gone "$claims/unwanted" || fail "a claim cannot be deleted during its clone"
: >"$work/go"
await_bound slow
wait_for 60 grep -q 'removed the abandoned directory .*work/pvc-' "$work/provision.log" || fail "the unwanted clone stays"
has_clones 2 || fail "a clone was started twice"
wait_for 60 is_tidy || fail "after the slow clones"
stop_node provisioner

# ---- volumes that are not ours to delete ----
# foreign NAME PATH PROVISIONER: a volume with the policy Delete, whose claim is gone.
foreign() {
    mkdir -p "$2"
    api POST "$volumes" "$(of_volume "$(volume_of source)" . | jq --arg name "$1" --arg path "$2" --arg by "$3" '
        .metadata = {name: $name, annotations: {"pv.kubernetes.io/provisioned-by": $by}}
        | .spec.local.path = $path | .spec.claimRef = {namespace: "default", name: "gone", uid: "1"}')" >/dev/null
    wait_for 60 prints Released of_volume "$1" .status.phase || die "$1 is not released"
}
id=pvc-00000000-0000-0000-0000-00000000000
foreign ${id}1 "$root/${id}1" example.com/other
foreign ${id}2 "$work/toy/home" toystore/directory
foreign app "$root/app" toystore/directory
mkdir "$root/${id}2" "$root/app.new" "$root/${id}3"
retained=$(volume_of retained) twin=$(volume_of twin) changed=$(volume_of changed)
foreign second-name "$root/$twin" example.com/other
ts 1 snapshot provision-day >/dev/null
release retained
release twin
release changed
# The policy changes after the provisioner has listed the volumes.
mkdir "$work/bin"
cat >"$work/bin/curl" <<END
#!/bin/bash
[[ "\$*" != *DELETE* ]] || kubectl patch pv $changed -p '{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}' >&2
exec $(command -v curl) "\$@"
END
chmod +x "$work/bin/curl"
before=$(find "$work/toy" | sort)
PATH=$work/bin:$PATH provision
prints 0 jq '[.items[] | select(.metadata.deletionTimestamp)] | length' <(api GET "$volumes") || fail "a volume is deleted"
prints Retain of_volume "$changed" .spec.persistentVolumeReclaimPolicy || fail "the policy has not changed in time"
has_event "$twin" 'second-name uses the same directory' >/dev/null || fail "no event for a shared directory"
api DELETE "$volumes/$retained" >/dev/null
provision
wait_for 30 is_gone "$volumes/$retained" || fail "a retained volume cannot be deleted"
diff <(echo "$before") <(find "$work/toy" | sort) || fail "a foreign or retained directory has changed"
prints 1048576 quota_of "$retained" || fail "the quota of a retained directory"
prints provision-day named_snapshots || fail "somebody else's snapshot"

# ---- while the lock is taken, nothing happens ----
claim locked 1Mi
exec {lock}<>"$root/.lock"
flock --wait 60 "$lock" || die "cannot take the lock"
locked=$(volume_of locked)
"${provisioner[@]}" --once "$work/toy" 2>"$work/out" {lock}>&-
[ $? = 1 ] && grep -q 'another provisioner has the lock' "$work/out" || fail "no wait for the lock: $(cat "$work/out")"
[ ! -e "$root/$locked" ] && is_gone "$volumes/$locked" || fail "the lock is ignored"
# The lock was the only obstacle.
flock --unlock "$lock"
exec {lock}>&-
provision
await_bound locked
[ -d "$root/$locked" ] || fail "no directory after the lock was released"
