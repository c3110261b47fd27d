#!/usr/bin/env bash
# toystore-docker@.service starts containers when a late mount appears, restarts them after its crash, and stops them
# before it. Docker is a stand-in here, and real in containers/compose.sh. An upgrade obeys policy-rc.d.
# shellcheck source=tests/system/boot/machines.sh
. "$(dirname "$0")/machines.sh"
one=10.0.0.1
run() { must $one "$1"; }
docker_did() { on $one 'xargs </run/docker-calls' | tee /dev/stderr | grep -qx "$1"; }

make_package
new_machine $one machine1
give_address $one
echo '127.0.0.1 /mnt/toy toystore _netdev,nofail 0 0' >"$(root_of $one)/etc/fstab"
install /dev/stdin "$(root_of $one)/usr/local/bin/docker" <<'END'
#!/bin/sh
case $* in
ps*=/mnt/toy) echo app ;;
inspect*) echo always 128 app ;;
"start app") cat /mnt/toy/.toystore/status >/dev/null && echo start >>/run/docker-calls ;;
"stop app") sleep 1 && echo stop >>/run/docker-calls ;;
esac
END
printf '[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n' | add_unit $one docker.service
boot $one
run 'dpkg --install /run/work/new/*.deb && systemctl enable docker toystore-docker@mnt-toy'

cut_power $one
give_address $one
boot $one
wait_for 60 on $one 'systemctl is-active multi-user.target && systemctl is-active docker' || fail "the boot waits for the mount"
run 'systemctl start toystored'
wait_for 90 docker_did start || die "the containers stay down after a boot"
run 'systemctl kill --signal KILL /mnt/toy'
wait_for 90 docker_did 'start stop start' || fail "the containers keep a dead mount"
run 'umount /mnt/toy'
wait_for 60 docker_did 'start stop start stop' && run 'mount /mnt/toy'
wait_for 60 docker_did 'start stop start stop start' || fail "the containers do not follow a mount by hand"

processes() { on $one 'pgrep mount.toystore'; }
upgrade_with_policy() {
    printf '#!/bin/sh\nexit %d\n' "$1" | install /dev/stdin "$(root_of $one)/usr/sbin/policy-rc.d"
    run 'dpkg --install /run/work/new/*.deb'
}
before=$(processes)
upgrade_with_policy 101
[ "$(processes)" = "$before" ] && grep -q 'mounts keep their old version' "$work/commands.log" || fail "policy-rc.d is ignored"
upgrade_with_policy 0
[ "$(processes)" != "$before" ] || fail "no handover, although policy-rc.d allows it"
docker_did 'start stop start stop start' || fail "an upgrade restarts the containers"

shut_down $one 120
for last in "Unmounting mnt-toy" "Stopping docker"; do logged_in_order $one "Stopped toystore-docker@mnt-toy" "$last"; done
