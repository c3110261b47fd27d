#!/usr/bin/env bash
# exports.sh [PART...]: mounts the recipes of toystore-exports(7) with Linux's NFS and SMB clients. The parts are the
# functions test_PART below; by default, all of them run.
# shellcheck disable=SC2086 # addresses have no spaces

# shellcheck source=tests/system/machines/exports_lib.sh
. "$(dirname "$0")/exports_lib.sh"

start_ganesha() { # TEXT of the recipe
    recipe "$1" | on $server 'cat >/etc/ganesha/ganesha.conf' || die "cannot configure Ganesha"
    must $server 'systemctl restart nfs-ganesha'
}

restart_ganesha() {
    restart_server
    must $server "$(recipe sm-notify)"
}

# The store's root has no record, and so no times that another mount could change.
check_root() {
    must $client 'ls /mnt/files && ls /mnt/files'
    mkdir "$native/$label"
    on $client 'ls /mnt/files' </dev/null | grep -qx "$label" || fail "$label: a new name in the root is not listed"
}

check_nfs() { # SERVER VERSION RESTART
    label=$1-nfs$2 exported=/mnt/files/files
    mount_export "mount -t nfs" "s/vers=4/vers=$2/"
    check_snapshot /mnt/files/.toystore/at/before/files
    check_snapshot_list /mnt/files/.toystore/at
    check_root
    check_calls
    check truncation "sh -ec 'echo old >\$here/f; [ -s \$there/f ]; exec 3>\$here/f; [ ! -s \$there/f ]'"
    check_restart "$3"
}

stop_server() {
    must $client 'umount /mnt/files'
    must $server "systemctl stop $service"
}

test_ganesha() {
    local version
    service=nfs-ganesha exported=/mnt/files/files
    start_ganesha 'Pseudo = /mnt/toy'
    for version in 3 4; do # during the grace period
        label=ganesha-nfs$version
        mount_export "mount -t nfs" "s/vers=4/vers=$version/; s/SERVER/$fast_server/"
        check_listing
    done
    for version in 4 3; do check_nfs ganesha $version restart_ganesha; done
    stop_server
}

test_kernel() {
    service=nfs-server
    must $server "set -e; $(recipe /etc/exports)"
    check_nfs kernel 4 restart_server
    check_listing
    stop_server
}

start_samba() {
    local type_passwords='smbpasswd() { printf "secret\nsecret\n" | command smbpasswd -s "$@"; }'
    { recipe '[files]' | sed '/oplocks/r'<(recipe shadow_copy2) && recipe '[guest]'; } |
        sed 's|projects/guest|&-smb|' | on $server 'cat >>/etc/samba/smb.conf' || die "cannot configure Samba"
    must $server "set -e; $type_passwords; $(recipe 'smbpasswd -a' | sed 's|projects/guest|&-smb|')
        smbpasswd -a alice; systemctl start smbd"
}

check_samba_snapshots() {
    local time
    must $client "mkdir -p /mnt/old && PASSWD=secret $(recipe 'mount -t cifs' |
        sed "s|SERVER/files /mnt/files|$server/snapshots /mnt/old|")"
    check_snapshot /mnt/old/before/files
    check_snapshot_list /mnt/old
    must $client 'umount /mnt/old'

    # As a previous version, once the directories exist again.
    label=versions-smb time=$(find "$native/.toystore/at" -maxdepth 1 -name '2*' -printf '%f\n' | sort | head -n 1)
    mkdir -p "$native/files/old/a/b"
    must $client "PASSWD=secret $(recipe 'mount -t cifs' | sed "s|SERVER|$server|; s|/mnt/files|/mnt/old|") \
        -o ro,snapshot=@GMT-$(tr -- -T .- <<<"${time:0:16}").00"
    check_snapshot /mnt/old
    must $client 'umount /mnt/old'
}

check_samba_guest() {
    local share
    label=guest-smb
    mount_export "mount -t cifs" 's/user=alice/user=laptop7/; s|/files |/guest |'
    check_confined guest-smb
    for share in files snapshots guest/link guest/../staff; do
        on $client "PASSWD=secret mount -t cifs -o user=laptop7 //$server/$share /mnt/old && ls /mnt/old" </dev/null \
            &>>"$work/commands.log" && die "a guest mounts $share"
    done
}

test_samba() {
    service=smbd label=samba-smb exported=/mnt/files
    start_samba
    mount_export "mount -t cifs" "s/SERVER/$fast_server/"
    check_listing
    mount_export "mount -t cifs"
    must $client "$(recipe LookupCacheEnabled)"
    check_calls
    # Linux's client fails an fsync until it has opened the file again, also if Samba exports a local disk.
    check_restart restart_server open_files_without_fsync
    check_samba_snapshots
    check_samba_guest
    stop_server
}

test_nfs_guest() {
    local path
    service=nfs-ganesha label=guest-nfs4
    must $server "set -e; ip address add 10.8.0.1/24 dev eth0; $(recipe '--root projects/guest')"
    must $client 'ip address add 10.8.0.7/24 dev eth0'
    start_ganesha 'Pseudo = /guest'
    mount_export "mount -t nfs" 's|SERVER:/mnt/toy|10.8.0.1:/|'
    [ "$(on $client 'ls -A /mnt/files' </dev/null)" = guest ] || fail "a guest lists more than its export"
    mount_export "mount -t nfs" 's|SERVER:/mnt/toy|10.8.0.1:/guest|'
    check_confined guest
    for path in 10.8.0.1:/{guest/link,guest/../staff,mnt/toy} $server:/guest; do
        on $client "mount -t nfs -o vers=4,retry=0 $path /media" </dev/null &>>"$work/commands.log" &&
            die "a guest mounts $path"
    done
    stop_server
}

[ $# -gt 0 ] || set -- samba ganesha kernel nfs_guest
set_up
for part; do "test_$part"; done
say "all parts have run"
