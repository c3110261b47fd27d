# shellcheck shell=bash
# Scripts that run during a rolling upgrade: the node has the programs under test, and a mount is still of the release.
# shellcheck disable=SC2016,SC2154 # the steps expand their own variables, and record.sh sets the others
export node=127.0.0.31
released() { "$released_programs/toystore" --node $node "$@" || die "the release fails: $*"; }
TOYSTORED=$released_programs/toystored run_node 31
programs=$released_programs is_up 31 1
since 4 && released config history off
MOUNT_TOYSTORE=$released_programs/mount.toystore run_mount m --seed $node --host 127.0.0.32
released put t/1 x
if since 4; then
    mkdir inbox
    released backup inbox/1.tar t --index index
    released restore inbox/1.tar standby
    rm inbox/1.tar
fi
since 3 && released backup released.tar t
stop_node 31
run_node 31
succeeds 'until toystore status --wait 60; do sleep 0.2; done # beside an old mount'
exact 'until toystore members | grep -q "alive.*127.0.0.32\|127.0.0.32.*alive"; do sleep 0.2; done; cat m/t/1'
since 4 && succeeds 'toystore status --wait 60 2>&1 | grep "all is well" # beside an old mount'
succeeds 'toystore repair # beside an old mount'
since 4 && exact 'toystore put t/2 x && toystore backup inbox/2.tar t --index index && toystore restore inbox standby &&
    toystore ls standby # the first increment after the upgrade'
since 3 && exact 'toystore restore released.tar parent/child && stat -c %a m/parent'
end_mount m
end_nodes 31

if since 5; then
    { mkdir "$work/d33" && mount -t tmpfs -o size=400m tmpfs "$work/d33"; } || die "no tmpfs"
    run_node 33
    is_up 33 1
    fallocate -l $(($(df -B 1 --output=avail "$work/d33" | tail -n 1) - (32 << 20))) "$work/d33/filler"
    stop_node 33
    run_node 33
    wait_for 60 has_members 33 1 || die "the node does not start on a nearly full device"
    record any 'toystore --node 127.0.0.33 status --wait 10 # a device is over 90 % full'
    end_nodes 33
    rm "$work/d33/filler"
fi
unset node
