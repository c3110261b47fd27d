# shellcheck shell=bash
# The commands that change a cluster, and the reports of several nodes.
# shellcheck disable=SC2016,SC2154 # the steps expand their own variables, and record.sh sets the others
export node=127.0.0.41
seed=(--seed "$node")
disks=()
since 5 && disks=(--disk "$PWD/hdd1" --disk "$PWD/hdd2") && mkdir hdd1 hdd2
run_node 41 "${disks[@]}"
is_up 41 1
for i in 42 43 44 45; do run_node $i "${seed[@]}"; done
is_up 41 5
since 4 && toystore config history off
for n in {1..20}; do toystore put "file$n" text; done

report rows members
# Beside five times the default weight, the other nodes own more than their share whatever their random ids are.
for change in leave 'remove node42' 'join 500 zone' 'weight node42 2'; do report fields "ring --plan $change"; done
since 4 && succeeds 'toystore config copies 2 --no-wait && toystore status --wait 100 && toystore config copies 3'
since 4 && report rows 'config copies'
if since 5; then
    rows 'toystore disks | grep -v "^node4[2-5]"'
    succeeds 'toystore disks drain node41 "$PWD/hdd1" --no-wait && toystore disks drain node41 "$PWD/hdd1"'
fi
fails 'toystore remove nobody'
succeeds 'toystore --node 127.0.0.45 leave --no-wait && toystore --node 127.0.0.45 leave'
is_up 41 4
if since 4; then
    succeeds 'toystore --node 127.0.0.45 join --no-wait && toystore --node 127.0.0.45 join'
    is_up 41 5
    succeeds 'toystore remove node45'
    is_up 41 4
fi
stop_node 45

is_dead() { toystore members | grep "node$1" | grep -q dead; }
export acknowledge='toystore losses --acknowledge "$(toystore losses --json | grep -Po "\"last\": \K\d+")"'
is_well_without_losses() { eval "$acknowledge"; toystore status --wait 10; }
lose() { kill_node "$1" && { wait_for 60 is_dead "$1" || die "node $1 does not count as dead"; }; }
lose 44
fails 'toystore status >/dev/null'
run_node 46 "${seed[@]}"
succeeds 'toystore replace node44 node46 --wait 60 --force --accept-loss --no-wait'
wait_for 90 has_members 41 4 || die "node 44 is not replaced"
wait_for 90 is_well_without_losses || die "the cluster does not recover"
is_up 41 4
if since 5; then
    succeeds 'toystore config stripe 2'
    succeeds 'toystore put coded/a x && toystore class coded coded'
fi
run_node 47 "${seed[@]}"
run_node 48 "${seed[@]}"
is_up 41 6
lose 46
succeeds 'toystore remove node46 --force --accept-loss --no-wait'
wait_for 90 has_members 41 5 || die "node 46 is not removed"
exact 'toystore ls | grep -c ^file'
end_nodes 41 42 43 47 48

# The procedure for a lost quorum.
export node=127.0.0.51
run_node 51
is_up 51 1
for i in 52 53; do run_node $i --seed "$node"; done
is_up 51 3
toystore put file text
lose 52
lose 53
record any 'toystore remove node52 --force --no-wait # without a quorum'
toystore remove node52 --force --accept-loss --no-wait
succeeds 'toystore remove node53 --force --accept-loss'
for i in 54 55; do run_node $i --seed "$node"; done
wait_for 90 has_members 51 3 || die "the new nodes do not join"
record any 'toystore status --wait 100 # after --accept-loss'
if since 6; then
    fails 'toystore losses >/dev/null'
    json 'toystore --json losses || true'
    succeeds "$acknowledge && toystore status --wait 100"
fi

if since 7; then
    end_nodes 51 54 55
    export node=127.0.0.61
    run_node 61
    is_up 61 1
    run_node 62 --seed "$node"
    run_node 63 --seed "$node" --witness
    is_up 61 3
    report rows members
    report fields status
    succeeds 'toystore status --wait 60 2>&1 | grep "2 of 2 data nodes and a witness"'
    run_mount witness --seed "$node" --host 127.0.0.64 --data "$work/d64" --witness
    is_up 61 4
    exact 'echo text >witness/file && toystore get file'
    end_mount witness
fi

# A node loses power while another is down. The inode of CLUSTER is part of the boot id.
if since 8; then
    end_nodes 61 62 63
    export node=127.0.0.71
    run_node 71
    is_up 71 1
    for i in 72 73; do run_node $i --seed "$node"; done
    is_up 71 3
    exact 'toystore report report.tar.gz && stat -c %a report.tar.gz' # no other cluster may run on this machine
    stop_node 72
    toystore put file text
    kill_node 73
    cp -a "$work/d73/CLUSTER" . && mv CLUSTER "$work/d73"
    run_node 73 --seed "$node"
    offers_resume() { toystore status 2>&1 | grep -q ' resume'; }
    wait_for 60 offers_resume || die "status does not offer to resume"
    succeeds 'toystore --node 127.0.0.73 resume'
fi
