#!/usr/bin/env bash
# A cluster alternates between the previous release and this build, after kills and clean stops, and during a join and a
# drain. Each release continues the other's files, bucket, quota, snapshots, backup chain and mirror. Node 9 has the mirror.
# shellcheck source=tests/system/upgrade/rollback_lib.sh
. "$(dirname "$0")/rollback_lib.sh"
cd "$work" || die "no scratch directory"
nodes=(1 2 9) turn=0

run_node() {
    start_s3_node "$1" --seed "$(host $(($1 == 9 ? 9 : 1)))" --partitions 16 --disk "$work/a$1" --disk "$work/b$1" \
        "${production_probes[@]}"
}
bucket() { python3 "$here/bucket_sample.py" "$(s3_address "$1")" "${@:2}"; } # NODE ARGUMENTS...
same_tree() { diff -r "$1" "$2" || die "turn $turn: $2 differs from $1"; }
usage_is_exact() { [ "$(ts 1 quota files | awk 'END { print $1 }')" = "$(ts 1 du --json files | json_number bytes)" ]; }

change_files() { # DIRECTORY
    mkdir "$1/$turn" && cp large "$1/$turn" && ln "$1/$turn"/{large,link} && split -b 20K -d large "$1/$turn/" || return
    ((turn > 1)) || return 0
    mv "$1/$((turn - 1))" "$1/$turn/before" &&
        (cd "$1/$turn/before" && rm large ./0* && mv link large && mv 10 11 && echo "$turn" >>large)
}

change_bucket() {
    echo '<LegalHold><Status>ON</Status></LegalHold>' >hold.xml
    cp large "m/vault/large$turn" && echo "$turn" >"m/vault/small$turn" || return
    for key in "large$turn" "small$turn"; do s3 1 PUT "/vault/$key?legal-hold" @hold.xml || return; done
    s3 1 PUT /vault/replaced @large || return
    ((turn > 1)) || return 0
    s3 1 DELETE "/vault/large$((turn - 1))" && echo more >>"m/vault/small$((turn - 1))" &&
        s3 1 PUT "/vault/small$((turn - 1))" @large
}

write_and_copy() {
    echo "$SECONDS s: turn $((++turn))"
    head -c 1200K /dev/urandom >large
    change_files m/files && change_files expected && change_bucket || die "turn $turn: a write fails"
    cp -a expected "expected.$turn"
    bucket 1 record vault >vault.json || die "turn $turn: the bucket is unreadable"
    ts 1 snapshot "turn$turn" >/dev/null || die "turn $turn: snapshot exits with $?"
    for name in files vault; do
        ts 1 backup "backups/$name/$turn.tar" $name --index $name.index || die "turn $turn: backup exits with $?"
        ts 9 restore "backups/$name/$turn.tar" $name-restored || die "turn $turn: restore exits with $?"
        ts 1 mirror $name --state $name.state -- toystore --node "$(host 9)" receive $name-mirrored ||
            die "turn $turn: mirror exits with $?"
    done
    for copy in restored mirrored; do
        same_tree expected idle9/files-$copy
        bucket 9 copy vault-$copy vault.json || fail "turn $turn: the $copy bucket differs"
    done
    wait_for 120 usage_is_exact || fail "turn $turn: the quota's usage is wrong"
}

switch_to() { # PROGRAMS stop_node|kill_node
    for i in "${nodes[@]}"; do "$2" "$i"; done
    install_programs "$1"
    for i in "${nodes[@]}"; do run_node "$i"; done
    for i in 1 9; do is_well $i; done
    mount.toystore none "$work/m" -o remount,restart || die "turn $turn: no handover"
    same_tree expected m/files
    for ((i = 1; i <= turn; i++)); do same_tree "expected.$i" "m/.toystore/at/turn$i/files"; done
    bucket 2 same vault vault.json || fail "turn $turn: the bucket has changed"
    for command in check losses log history; do
        wait_for 60 ts 1 $command || fail "turn $turn: $command does not exit with 0"
    done
}

mkdir -p expected backups/{files,vault}
for i in "${nodes[@]}"; do run_node "$i"; done
export AWS_ACCESS_KEY_ID=admin-key AWS_SECRET_ACCESS_KEY=admin-key-for-tests
wait_for 60 settled 1 2 && wait_for 60 settled 9 1 || die "the nodes do not come up"
for i in 1 9; do
    keep_old_protocol $i
    ts $i key add admin --import <<<"$AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY" >/dev/null || die "no access key"
done
MOUNT_TOYSTORE=$work/bin/mount.toystore start_mount m --seed "$(host 1)" "${production_probes[@]}"
mkdir m/files
ts 1 quota files 1G && wait_for 30 s3 1 PUT /vault x-amz-bucket-object-lock-enabled:true || die "no quota or bucket"
write_and_copy

switch_to "$new" stop_node
write_and_copy
ts 1 cp -r files cloned || fail "cp -r exits with $?"
switch_to "$old" stop_node
same_tree expected m/cloned
rm -r m/cloned
write_and_copy

switch_to "$new" kill_node
write_and_copy
nodes=(3 "${nodes[@]}")
run_node 3
wait_for 60 grep -q 'newest has 3 storage nodes' n3.log || die "node 3 does not begin to join"
ts 2 disks drain n2 "$work/a2" --no-wait || fail "drain exits with $?"
switch_to "$old" kill_node
write_and_copy

switch_to "$new" stop_node
umount idle1
is_activated() { ! "$old/toystore" --node "$(host 1)" ls; }
wait_for 120 is_activated || die "the new protocol version does not become active"
write_and_copy
switch_to "$new" stop_node
