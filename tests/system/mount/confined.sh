#!/usr/bin/env bash
# A mount with --root and -o export resolves no file handle outside its directory; confined.py has the steps.
. "$(dirname "$0")/../handover/common.sh"
[ "$(awk '{ print $1 $2 }' /proc/self/uid_map)" = 00 ] || skip "only root can open a file by its handle"
export PYTHONPATH=$here/../lib
step() { python3 -B "$here/confined.py" "$work" "$@" 9<"$work/part" || fail "$*"; }
client=(--seed "$(host 1)" "${production_probes[@]}")
mount_part() { start_mount part "${client[@]}" --root "$1" -o export,timeout=5 --host "$(host 9)"; }
knows_part() { ts "$1" members | grep -wF "$(host 9)" | grep -w alive; }

start_cluster 3 "${production_probes[@]}"
start_mount whole "${client[@]}" -o export
start_mount plain "${client[@]}"
mkdir "$work/part"
step prepare
mount_part projects/guest
# A replica grants the mount no lease until gossip has announced it.
for i in 1 2 3; do wait_for 30 knows_part $i || die "node $i does not know the mount"; done
step cost
step boundary
mv "$work"/plain/projects/{guest,renamed} && mkdir "$work/plain/projects/guest" || die "cannot rename"
step boundary
hand_over part || fail "the handover"
step boundary
unmount part
mv -T "$work"/plain/projects/{renamed,guest} || die "cannot rename"
mount_part ./projects/staff/..//guest/
for name in quota boundary moves open_files links races; do step $name; done
unmount part

ts 1 snapshot before >/dev/null || die "no snapshot"
for root in .toystore/at/before/projects/guest .toystore/at/before .toystore/at; do
    mount_part $root
    hand_over part || fail "the handover of $root"
    step snapshot $root
    unmount part
done

mount_part projects/guest
test -f "$work/part/a/b/c/d/deep" || fail "the kernel cannot look the file up"
{
    stop_node 2 && stop_node 3 || die "cannot stop the nodes"
    python3 -B "$here/confined.py" "$work" no_quorum || fail "without a quorum"
} 9<"$work/part"
for i in 2 3; do start_node $i "${production_probes[@]}"; done
wait_for 60 ts 1 status || die "the nodes do not return"
wait_for 60 cat "$work/part/a/b/c/d/deep" || die "the mount does not recover"
step boundary
step replaced
unmount part
