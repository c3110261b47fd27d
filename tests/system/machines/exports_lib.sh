# shellcheck shell=bash
# A server and a client for the recipes in toystore-exports(7), which are read from that page.
#
# Three nodes and the mount $work/native run on the host. The server exports its /mnt/toy. The client mounts the
# export at /mnt/files, and has a toystore mount at /mnt/toy to compare it with. The checks run there as alice.
# shellcheck source=tests/system/machines/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/system/lib/manual_example.sh
. "$here/../lib/manual_example.sh"
# shellcheck source=tests/system/lib/keep_private.sh
. "$here/../lib/keep_private.sh"
server=10.0.0.10 client=10.0.0.21 fast_server=10.0.0.5 native=$work/native
alice=1000
as_alice="setpriv --reuid $alice --regid $alice --clear-groups env HOME=/home/alice PYTHONPATH=/test/coherence"
client_check='python3 /test/exports_client.py'
mount_store='mount.toystore /mnt/toy --seed 10.0.0.1'

host() { echo "10.0.0.$1"; }
recipe() { manual_example toystore-exports.7 "$1"; }

set_up_machine() { # ADDRESS
    install_package "$1"
    must "$1" "useradd --create-home --uid $alice alice && mkdir /mnt/toy /mnt/files"
    if [ "$1" = $server ]; then must "$1" "$mount_store -o export"; else must "$1" "$mount_store"; fi
}

create_files() (
    set -e
    mkdir -p "$native"/{files/{many,old/a/b},projects/staff}
    printf secret >"$native/projects/staff/salaries"
    cd "$native/files"
    seq -f many/stable%g 0 19999 | xargs touch
    git init --quiet --template= repository
    cp -r "$top/README.md" "$top/fs/core/confine" repository
    git -C repository add .
    git -C repository -c user.name=alice -c user.email=alice@example.com commit --quiet --message first
    git -C repository gc --quiet
    head -c 3000000 /dev/urandom >old/a/b/large
    echo small >old/a/b/small
    echo top >old/top
    chown -R $alice:$alice repository old
    chown $alice:$alice . many
    ts 1 snapshot before >/dev/null
    cp -a old "$work/old"
    rm -r old
)

# An emulated Ganesha or Samba needs five minutes for 20,000 names. For the listings, the same recipes therefore also
# run on the host, in the test's namespaces.
start_fast_servers() {
    mount -t tmpfs none /run && mkdir /run/{rpcbind,ganesha,samba} || die "no /run"
    keep_private /mnt /etc /var/log /var/lib/{nfs,samba} /var/cache/samba
    mkdir -p /mnt/toy && $mount_store --host $fast_server -o export || die "cannot mount"
    sed -i "/^alice:/d; /^[^:]*:[^:]*:$alice:/d" /etc/passwd
    echo "alice:x:$alice:$alice::/:/bin/false" >>/etc/passwd
    recipe 'Pseudo = /mnt/toy' >/etc/ganesha/ganesha.conf
    { printf '[global]\nlog file = %s\n' "$work/smbd.log" && recipe '[files]'; } >/etc/samba/smb.conf
    printf 'secret\nsecret\n' | smbpasswd -s -a alice >/dev/null || die "no password"
    rpcbind -f &>>"$work/rpcbind.log" &
    pid_of[rpcbind]=$!
    wait_for 20 rpcinfo -p 127.0.0.1 || die "rpcbind does not answer"
    ganesha.nfsd -F -L "$work/ganesha.log" -p /run/ganesha/pid &
    pid_of[ganesha]=$!
    smbd --foreground </dev/null &>>"$work/smbd.log" &
    pid_of[smbd]=$!
}

set_up() {
    local number
    for number in 1 2 3 4 5; do ip address add "$(host $number)/24" dev lan || die "no address"; done
    cp "$here"/exports_*.py "$work/files"
    cp -r "$here"/../{coherence,s3} "$work/files"
    for number in 1 2 3; do mount --mkdir -t tmpfs -o size=900m none "$work/d$number" || die "no disk"; done
    start_cluster 3 "${production_probes[@]}"
    wait_for 20 ts 1 config retention none || die "config retention" # Samba shows one snapshot per minute
    start_mount native --seed "$(host 1)" --host "$(host 4)" "${production_probes[@]}"
    new_machine $server
    new_machine $client
    create_files &
    local creator=$!
    boot $server $client
    wait $creator || die "cannot create the files"
    start_fast_servers
    together set_up_machine $server $client
    say "the machines are up"
}

# mount_export TEXT [EDIT]: runs the manual's mount command with that text on the client, after this edit by sed.
mount_export() {
    must $client "! mountpoint -q /mnt/files || umount /mnt/files"
    await $client "PASSWD=secret $(recipe "$1" | sed "${2:-}" | sed "s/SERVER/$server/")"
}

# ---- The checks. The caller sets these variables.

label=    # SERVER-PROTOCOL
exported= # the client's path of the store's directory "files"
service=  # the server's systemd unit

# check NAME COMMAND: runs the command on the client as alice. There, $here and $there lead to a new directory, through
# the export and through the toystore mount.
check() {
    install -d -o $alice -g $alice "$native/files/$label-$1"
    on $client "export here=$exported/$label-$1 there=/mnt/toy/files/$label-$1; $as_alice $2" || fail "$label: $1"
    say "$label: $1" >&2
}

# across EVENT COMMAND...: runs the command, and the function EVENT as soon as the command prints "ready".
across() {
    local line input pid
    rm -f "$work"/across-{in,out} && mkfifo "$work"/across-{in,out}
    "${@:2}" <"$work/across-in" >"$work/across-out" &
    pid=$!
    exec {input}>"$work/across-in"
    {
        if read -r line && [ "$line" = ready ]; then "$1" </dev/null; else fail "$label: no $1: $line"; fi
        exec {input}>&-
        cat
    } <"$work/across-out"
    wait $pid
}

hand_over() { must $server 'mount -o remount,restart /mnt/toy'; }
drop_caches() { must $server 'sync && echo 3 >/proc/sys/vm/drop_caches && echo 3 >/proc/sys/vm/drop_caches'; }

# If one node has space, the others may store a write in their reserves.
is_full() {
    local number
    for number in 1 2 3; do cat /dev/zero >>"$work/d$number/filler"; done
    [ "$(ts 1 status --json | grep -o '"id": "disk_full"' | wc -l)" = 3 ] &&
        ! head -c 20000 /dev/urandom | dd iflag=fullblock bs=20000 of="$native/probe" conv=fsync
} 2>/dev/null
fill_disks() { eventually is_full || die "full disks accept data"; }
free_disks() {
    rm "$work"/d[123]/filler
    await $server 'head -c 3000000 /dev/urandom >/mnt/toy/probe && sync /mnt/toy/probe'
}

# Stops $service, mounts the store again, and starts the service.
restart_server() {
    must $server "systemctl stop $service"
    await $server 'umount /mnt/toy'
    must $server "$mount_store -o export && systemctl start $service"
}

check_calls() {
    check creates "$client_check creates \$here \$there"
    check coherence "python3 /test/exports_coherence.py ${label#*-} \$here \$there 4"
    # The client's toystore mount changes a directory whose times come from faster clocks.
    must $client "date --set '-20 seconds'"
    check names "$client_check names \$here \$there"
    must $client "date --set @$EPOCHREALTIME"
    check locks "$client_check locks \$here \$there"
    check git "sh -ec 'git clone --quiet --template= $exported/repository \$here
        git -C \$here diff --exit-code HEAD
        git -C \$there fsck --strict
        diff -r --exclude=.git /mnt/toy/files/repository \$there'"
    across hand_over check handover "$client_check open_files \$here \$there"
    across fill_disks check full "$client_check full_disks \$here \$there"
    free_disks
}

# check_restart EVENT [CHECK]
check_restart() { across "$1" check restart "$client_check ${2:-open_files} \$here \$there"; }

check_listing() { check listing "$client_check listing $exported/many /mnt/toy/files/many"; }

# check_snapshot DIRECTORY: that is the client's path of "files" in the snapshot.
check_snapshot() {
    local name
    for name in snapshot_directory snapshot_file; do
        across drop_caches check $name "$client_check $name $1/old /mnt/toy/.toystore/at/before/files/old"
    done
    drop_caches
    check restore "cp -r $1/old \$here"
    diff -r "$work/old" "$native/files/$label-restore/old" || fail "$label: the copy from the snapshot differs"
}

# check_snapshot_list DIRECTORY: that is the client's path of .toystore/at.
check_snapshot_list() {
    must $client "ls $1"
    ts 1 snapshot "$label" >/dev/null || die "no snapshot"
    on $client "ls $1" </dev/null | grep -qx "$label" || fail "$label: a new snapshot is not listed"
}

# check_confined DIRECTORY: the client has mounted that directory of "projects" as a guest.
check_confined() {
    on $client "$client_check confined /mnt/files /mnt/toy/projects/$1" </dev/null || fail "$label: not confined"
    say "$label: confined"
}
