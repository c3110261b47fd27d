#!/usr/bin/env bash
# A client shuts down over a slow link while programs write to delegating mounts of every kind, and loses no closed file.
# Then it shuts down while its cluster is dead: that ends, and the loss is reported.
# shellcheck source=tests/system/boot/machines.sh
. "$(dirname "$0")/machines.sh"
server=10.0.0.1 client=10.0.0.2 options=delegate,timeout=10
kinds=(nofail netdev local root root_nofail automount all directory unit session foreground handover busy)

make_package
cp "$(dirname "$0")/writer.py" "$work"
for address in $server $client; do
    new_machine "$address" "machine${address##*.}"
    give_address "$address"
    boot "$address"
    must "$address" 'dpkg --install /run/work/new/*.deb'
done
printf 'host = %s\npartitions = 32\n' $server >>"$(root_of $server)/etc/toystore/toystored.conf"
must $server "timeout 90 systemctl start toystored && mkdir /mnt/toy && mount -t toystore $server /mnt/toy && mkdir /mnt/toy/top"
add_networking $client

add_line() { echo "$server /mnt/$1 toystore $options,$2 0 0" >>"$(root_of $client)/etc/fstab"; }
for kind in "${kinds[@]}"; do
    mkdir "$(root_of $client)/mnt/$kind"
    add_unit $client "writer-$kind.service" <<END
[Unit]
RequiresMountsFor=/mnt/$kind
[Service]
ExecStart=python3 /run/work/writer.py /mnt/$kind/$kind /run/work/closed-$kind
END
done
add_line nofail _netdev,nofail
add_line netdev _netdev
add_line local noauto
add_line root _netdev,root=top
add_line root_nofail _netdev,nofail,root=top
add_line automount _netdev,nofail,x-systemd.automount
add_line directory _netdev,nofail
add_line handover _netdev,nofail
add_line busy _netdev,nofail
add_line all _netdev,nofail,x-test
printf '[Mount]\nWhat=%s\nWhere=/mnt/unit\nType=toystore\nOptions=%s\n' $server $options | add_unit $client mnt-unit.mount
# The machine has no autofs, so the test starts the unit that an access to the automount would start.
must $client 'systemctl daemon-reload && timeout 90 systemctl start /mnt/{automount,nofail,netdev,local,root,root_nofail,unit,handover,busy}'
must $client 'mount -a -O x-test && mount /mnt/directory && mount -o remount,restart /mnt/handover'
# A shutdown ends a login session at once.
must $client "systemd-run --scope --unit session-1 mount.toystore /mnt/session --seed $server -o $options"
on $client "mount.toystore /mnt/foreground -f --seed $server -o $options" </dev/null >"$work/foreground.log" 2>&1 &
wait_for 60 on $client systemctl is-active /mnt/foreground || die "no mount in the foreground"
must $client 'systemd-run --property DefaultDependencies=no --working-directory /mnt/busy sleep infinity'

must $client "systemctl start $(printf 'writer-%s ' "${kinds[@]}")"
for kind in "${kinds[@]}"; do wait_for 60 test -s "$work/closed-$kind" || die "nothing is written to /mnt/$kind"; done
nsenter --net="$work/machines/$client/net" tc qdisc add dev eth0 root tbf rate 2mbit burst 32k latency 300ms ||
    skip "the kernel cannot limit a link's rate"
shut_down $client 300
on $client "pgrep -f '^[^ ]*mount.toystore'" && fail "a mount process outlasts the shutdown"
for kind in "${kinds[@]}"; do
    logged_in_order $client "Stopped writer-$kind.service" "Stopped toystore-shutdown" "Stopping networking"
    grep -qx stopping/59 "$work/closed-$kind" || fail "$kind: the program could not write while it stopped"
    path=/mnt/toy/$kind
    [[ $kind != root* ]] || path=/mnt/toy/top/$kind
    lost=$(on $server "cd $path; while read -r name; do yes \$name | head -n 400 | cmp -s - \$name || echo; done" \
        <"$work/closed-$kind" | wc -l)
    [ "$lost" = 0 ] || fail "$kind: $lost closed files are lost"
done
must $server 'toystore losses'

# ---- a dead cluster ----
cut_power $client
nsenter --net="$work/machines/$client/net" tc qdisc delete dev eth0 root
echo "$server /mnt/nofail toystore delegate,timeout=3,_netdev,nofail 0 0" >"$(root_of $client)/etc/fstab"
give_address $client
boot $client
must $client 'timeout 90 systemctl start /mnt/nofail'
# The lease of a new directory outlasts the link.
must $client 'mkdir /mnt/nofail/late && touch /mnt/nofail/late/first && ip link set eth0 down && echo closed >/mnt/nofail/late/doomed'
shut_down $client 60
logged_in_order $client "data lost: late/doomed" "Stopped toystore-shutdown"
cut_power $client
give_address $client
boot $client
wait_for 90 on $server 'toystore losses | grep late/doomed' || fail "the next boot does not report the loss"
