#!/usr/bin/env bash
# Every killed mount of an fstab line with nofail returns, whatever its path and whichever command has mounted it.
# shellcheck source=tests/system/boot/machines.sh
. "$(dirname "$0")/machines.sh"
one=10.0.0.1
run() { must $one "$1"; }

make_package
new_machine $one machine1
give_address $one
boot $one
run 'dpkg --install /run/work/new/*.deb && echo "partitions = 32" >>/etc/toystore/toystored.conf && timeout 90 systemctl start toystored'

add_line() { # MOUNTPOINT OPTIONS
    local field=${1//\\/\\134}
    mkdir "$(root_of $one)$1"
    echo "127.0.0.1 ${field// /\\040} toystore _netdev,$2 0 0" >>"$(root_of $one)/etc/fstab"
}
is_alive() { on $one "timeout 10 cat $(printf %q "$1")/.toystore/status"; }
# returns MOUNTPOINT COMMAND...: the command gets the mount point as its last argument.
returns() {
    run "timeout 90 ${*:2} $(printf %q "$1")"
    for _ in first second; do
        run "pkill -KILL -f '^[^ ]*mount.toystore' && pidwait -f '^[^ ]*mount.toystore'; true"
        wait_for 40 is_alive "$1" || { fail "$1 does not return after ${*:2}"; break; }
    done
    on $one "umount --lazy $(printf %q "$1")"
}

awkward='/mnt/bü cher\x41 5%n' long=/mnt/$(printf 'я%.0s' {1..40}) latin=/mnt/$'b\xfccher'
for point in /mnt/{all,direct} "$awkward" "$long" "$latin"; do add_line "$point" nofail; done
add_line /mnt/auto nofail,x-systemd.automount
run 'systemctl daemon-reload && systemctl set-environment LANG=C'
returns /mnt/all mount
returns /mnt/direct mount.toystore --seed 127.0.0.1
returns "$awkward" systemctl start
returns "$long" mount
returns "$latin" mount
returns /mnt/auto systemctl start # as an access would, if the machine had autofs
add_line /mnt/unloaded nofail
returns /mnt/unloaded mount
