#!/usr/bin/env bash
# With the shipped RBAC rules, a claim binds, reaches its quota, expands, is cloned and is deleted.
needs="etcd kube-apiserver kube-controller-manager kubectl"
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"
start_store_and_account

claim a 20M
provision || fail "the pass fails"
await_bound a
a=$work/toy/volumes/$(volume_of a)
prints 20000000 quota_of "${a##*/}" || fail "the quota"
prints 777 stat -c %a "$a" || fail "the mode of a new volume"
wait_for 30 has_event a "created $a" || fail "no event"

can_append() { head -c 1M /dev/urandom | dd of="$a/filler" bs=1M iflag=fullblock oflag=append conv=notrunc status=none; }
is_full() { can_append 2>&1 | grep 'Disk quota exceeded'; }
head -c 10M /dev/urandom >"$a/large"
wait_for 60 is_full || fail "the quota is not enforced"
request a 1.5Gi
provision || fail "the expansion fails"
prints 1610612736 quota_of "${a##*/}" || fail "the larger quota"
prints 1536Mi of_claim a .status.capacity.storage || fail "the claim's capacity"
prints 1536Mi of_volume "${a##*/}" .spec.capacity.storage || fail "the volume's capacity"
wait_for 30 can_append || fail "the volume is still full"

# ---- a clone has everything, and shares its data ----
install -d -o 1000 -g 1001 -m 2750 "$a/private"
install -o 1000 -m 4700 /bin/true "$a/private/program"
echo secret >"$a/private/file"
chmod 600 "$a/private/file"
setfacl -m u:1002:rw "$a/private/file"
setfacl -d -m g:1003:rx "$a/private"
setfattr -n user.colour -v red "$a/large"
ln "$a/private/file" "$a/link"
ln -s /etc "$a/symlink"
mkfifo "$a/fifo"
describe() (
    cd "$1" || exit
    find . -printf '%p %y %m %U:%G %l %T@\n' -type f -printf '%p %n\n' -exec md5sum {} + | sort
    find . ! -type l | sort | xargs getfattr -d -m - -e hex
)
find "$a" -type d -exec sync {} + # a mount stores the times of a directory late
claim b 2Gi "$(clone_of a)"
provision || fail "the clone fails"
await_bound b
b=$work/toy/volumes/$(volume_of b)
describe "$a" | grep -q posix_acl_default || fail "the comparison does not see ACLs"
diff <(describe "$a") <(describe "$b") || fail "the clone differs"
physical() { ts 1 --json du --physical "$1" | grep -o '"physical[a-z_]*": *[0-9]*' | grep -o '[0-9]*$' | sort -n | tail -n 1; }
[ "$(physical volumes)" -lt $(($(physical "volumes/${a##*/}") + 1048576)) ] || fail "the clone shares no chunks"
echo changed >"$b/link"
prints secret cat "$a/link" || fail "the clone is not independent"
is_tidy || fail "after the clone"

# ---- deletion, of the claim first and of the volume first ----
echo last >"$a/last"
release a
provision || fail "the deletion fails"
wait_for 30 is_tidy || fail "after deleting a claim"
ts 1 undelete "volumes/${a##*/}" 2>/dev/null && prints last cat "$a/last" || fail "undelete lacks the last write"
ts 1 rm -r --no-snapshot "volumes/${a##*/}" 2>/dev/null
api DELETE "$volumes/${b##*/}" >/dev/null
provision
prints changed cat "$b/link" || fail "a bound volume has lost its data"
release b
provision
wait_for 30 is_tidy || fail "after deleting a volume before its claim"

# ---- as a service ----
"${provisioner[@]}" "$work/toy" 2>>"$work/provision.log" &
pid_of[provisioner]=$!
claim c 1e6
await_bound c
prints 1000000 quota_of "$(volume_of c)" || fail "a size with an exponent"
stop_node provisioner || fail "SIGTERM gives the status $?"
