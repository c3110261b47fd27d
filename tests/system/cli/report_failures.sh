#!/usr/bin/env bash
# toystore report with a real journal, older members, no quorum, and nodes, mounts and local files that hang.
# shellcheck disable=SC2034 # lib.sh reads it
real_clock=1
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
old=$("$(dirname "$0")/../upgrade/build_release.sh" "$BUILD" 7) || exit
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
# shellcheck source=tests/system/cli/report_machine.sh
. "$(dirname "$0")/report_machine.sh"

report 3
misses ".*no member answers"
misses logs

TOYSTORED=$old/toystored start_cluster 2 --partitions 16 "${production_probes[@]}"
start_node 3 "${production_probes[@]}"
wait_for 60 settled 3 3 || die "node 3 does not join"
join=(--seed "$(host 1)" "${production_probes[@]}")
start_mount m --name m "${join[@]}"
MOUNT_TOYSTORE=$old/mount.toystore start_mount old --name ../old "${join[@]}"
start_mount gone --name gone "${join[@]}"
umount gone && wait "${pid_of[gone]}"
unset "pid_of[gone]"
wait_for 60 ts 1 status || die "the cluster is not healthy"
report 0 --node "$(host 1)"
has_members n1 n2 n3 m _._old
toystore report m/stored.tgz >said 2>&1 && tar -tzf old/stored.tgz >/dev/null || fail "no report in a mount: $(cat said)"

if [ -x /lib/systemd/systemd-journald ] && [ "$(awk '{ print $3 }' /proc/self/uid_map)" != 1 ]; then
    openssl rand -hex 16 >/etc/machine-id
    mkdir /etc/systemd
    printf '%s\n' "[Journal]" ReadKMsg=no Audit= >/etc/systemd/journald.conf
    /lib/systemd/systemd-journald 2>journald.log &
    pid_of[journald]=$!
    wait_for 20 test -S /run/systemd/journal/stdout || die "journald does not start"
    systemd-cat -t toystore echo "the password of a mirror"
    stop_node 3
    within[3]="systemd-cat -t toystored"
    start_node 3 "${production_probes[@]}"
    wait_for 60 ts 3 status || die "node 3 does not return"
    report 0
    has "toystored\[${pid_of[3]}\]: " got/logs/system/journal
    ! grep -r "password of" got || fail "the report has the log of another program"
else
    skip_part "the journal needs systemd and root"
fi

# A machine whose own node is down reaches the cluster through a seed.
printf '%s\n' "host = $(host 9)" "seed = $(host 2)" >/etc/toystore/toystored.conf
unshare --mount --pid --fork --mount-proc sh -c 'umount m old; exec toystore report - 2>said' |
    tar -tz | grep members/n3 >/dev/null || fail "the seed is not asked: $(cat said)"

kill -STOP "${pid_of[1]}" "${pid_of[2]}" "${pid_of[m]}"
report 3
has_members n3 _._old
for name in n1 n2 m; do misses "reports of the member $name"; done
misses "the address of the mount at $work/m"
misses "the full output of toystore config"
has '"health"' got/cluster/status.json
has stopped "got/machine/mount.toystore-${pid_of[m]}/state.txt"
has . "got/logs/toystored-${pid_of[1]}"
says 1 "no answer in time" report m/report.tgz

kill -STOP "${pid_of[3]}" "${pid_of[old]}"
ln -s "$work/m/log" /var/log/syslog
mkfifo /etc/fstab
report 3
misses ".*no member answers"
misses "the files of syslog: no answer"
misses "/etc/fstab: no answer"
rm /etc/fstab
kill -CONT "${pid_of[@]}"
