#!/usr/bin/env bash
# export_nfs.sh: a mount is exported by nfs-ganesha, as toystore-exports(7) has it. A client that is in the middle
# of a file goes on when the mount was made anew below the server, and when another machine takes over.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/../lib/manual_example.sh"
[ "$(awk '{ print $1 $2 }' /proc/self/uid_map)" = 00 ] ||
    skip "only root can open a file by its handle"
command -v ganesha.nfsd rpcbind nfs-cat >/dev/null || die "nfs-ganesha and its client are not there: fs/packages"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
share=$work/share server=$work/ganesha
# A connection to an address of the loopback device also comes from that address.
ip address add 10.0.0.21/32 dev lo && ip address add 10.0.0.99/32 dev lo || die "no addresses"
v3="nfs://10.0.0.21$share/files" v4=nfs://10.0.0.21/files
mkdir "$server"

# Where these servers write, whatever they are told.
mount -t tmpfs none /run && mkdir /run/rpcbind /run/ganesha || die "no /run"
rpcbind -f >>"$work/rpcbind.log" 2>&1 &
pid_of[rpcbind]=$!
wait_for 20 rpcinfo -p 127.0.0.1 || die "rpcbind does not answer"

# RPC clients draw their source ports from below 1024, so one of them may have the port of the quota service.
socat TCP-LISTEN:875,fork /dev/null &
pid_of[rpc_client]=$!

cat >"$server/ganesha.conf" <<END
NFS_KRB5 { Active_krb5 = false; }
NFSv4 { RecoveryRoot = $server; Graceless = true; Only_Numeric_Owners = true; }
$(manual_example toystore-exports.7 "Pseudo = /mnt/toy" | sed "s|Pseudo = /mnt/toy|Pseudo = /files|; s|/mnt/toy|$share/files|")
END

begin_export() { # HOST
    start_mount share --seed "$(host 1)" --host "$(host "$1")" -o export
    install -d -m 777 "$share/files"
    ganesha.nfsd -F -f "$server/ganesha.conf" -L "$work/ganesha.log" -p "$server/pid" -N NIV_EVENT &
    pid_of[ganesha]=$!
    wait_for 60 nfs-ls "$v4?version=4" || die "the server does not answer"
}

end_export() {
    kill -TERM "${pid_of[ganesha]}"
    wait "${pid_of[ganesha]}"
    umount "$share" || fail "umount"
    wait "${pid_of[share]}" || fail "the mount ends with $?"
}

kill_export() {
    kill -9 "${pid_of[ganesha]}" "${pid_of[share]}"
    wait "${pid_of[ganesha]}" "${pid_of[share]}" 2>/dev/null
}

# Another machine gives the mount another device number. Here, file systems take the lower numbers.
use_up_device_numbers() { # HIGHEST
    local point
    while point=$(mktemp -d "$work/filler.XXXXXX") && mount -t tmpfs none "$point"; do
        [ "$(stat -c %Ld "$point")" -lt "$1" ] || return 0
    done
    die "cannot mount a tmpfs"
}

begin_export 20
head -c 20000000 /dev/urandom >"$work/large"
echo small >"$work/small"
nfs-cp "$work/small" "$v4/small?version=4" >/dev/null || fail "version 4: a client cannot write"
nfs-cp "$work/large" "$v3/large?version=3" >/dev/null || fail "version 3: a client cannot write"
cmp "$work/small" "$share/files/small" || fail "a small file has come as something else"
cmp "$work/large" "$share/files/large" || fail "a large file has come as something else"

[ "$(stat -c %u "$share/files/small")" != 0 ] || fail "root is not squashed"
for url in "${v3/.21/.99}/NAME?version=3" "${v4/.21/.99}/NAME?version=4"; do
    nfs-ls "${url/\/NAME/}" 2>&1 | grep " small$" && fail "an unlisted host lists $url"
    nfs-cat "${url/NAME/small}" 2>&1 | grep -x small && fail "an unlisted host reads $url"
    nfs-cp "$work/small" "${url/NAME/unlisted}" &>/dev/null
    [ ! -e "$share/files/unlisted" ] || fail "an unlisted host writes $url"
done

# What others change shows at once.
ts 1 put files/small "changed elsewhere" && ts 1 put files/new "made elsewhere" || fail "put"
[ "$(nfs-cat "$v4/small?version=4")" = "changed elsewhere" ] || fail "a client reads what was replaced"
for text in "first" "second and longer" "third"; do # version 3 has no open, so the server keeps its descriptor
    ts 1 put files/small "$text" || fail "put"
    [ "$(timeout 20 nfs-cat "$v3/small?version=3")" = "$text" ] || fail "version 3: a client reads what was replaced"
done
nfs-ls "$v4?version=4" | grep -q " new$" || fail "a client does not see a new file"

# A client waits with the begin of the file until somebody reads more of it.
mkfifo "$work/pipe"
for how in end_export kill_export; do
    nfs-cat "$v3/large?version=3" >"$work/pipe" 2>"$work/said" &
    client=$!
    exec {pipe}<"$work/pipe"
    head -c 1000 <&"$pipe" >"$work/got"
    device=$(stat -c %Ld "$share")
    $how
    use_up_device_numbers "$device"
    begin_export 21
    cat <&"$pipe" >>"$work/got"
    exec {pipe}<&-
    wait "$client" || fail "$how: a client that was reading ends with $?: $(cat "$work/said")"
    cmp "$work/large" "$work/got" || fail "$how: a client has read something else"
done
exit 0
