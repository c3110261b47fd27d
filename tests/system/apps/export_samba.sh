#!/usr/bin/env bash
# export_samba.sh: a mount is exported by Samba, as toystore-exports(7) has it: a client lists, writes, renames
# and removes there, before and after the mount was made anew under the running server.
. "$(dirname "$0")/../lib.sh"
command -v smbd smbclient >/dev/null || die "Samba is not there: fs/packages"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
share=$work/share server=$work/samba

mount_share() { start_mount share --seed "$(host 1)" --host "$(host 20)"; }

# All that the server writes is below $server. Whoever comes is root, the only user of a namespace without root.
start_server() {
    mkdir -p "$server"
    cat >"$server/smb.conf" <<END
[global]
    server role = standalone server
    interfaces = lo
    bind interfaces only = yes
    smb ports = 4450
    disable netbios = yes
    disable spoolss = yes
    map to guest = Bad User
    guest account = root
    oplocks = no
    log file = $work/smbd.log
    private dir = $server
    lock directory = $server
    state directory = $server
    cache directory = $server
    pid directory = $server
    ncalrpc dir = $server/rpc
[files]
    path = $share
    guest ok = yes
    read only = no
[photos]
    path = $share/photos
    guest ok = yes
$(sed -n '/vfs objects = shadow_copy2/,/^.Ed/{/^.Ed/d; s|/mnt/toy|'"$share"'|; p}' "$(dirname "$0")/../../../man/toystore-exports.7")
END
    smbd --foreground --configfile "$server/smb.conf" >>"$work/smbd.log" 2>&1 </dev/null &
    pid_of[smbd]=$!
    wait_for 60 client ls || die "the server does not answer"
}

to_server=(--configfile "$server/smb.conf" --port 4450 --no-pass //127.0.0.1/files)
client() { smbclient "${to_server[@]}" --command "$1" 2>&1; }

mount_share
start_server
head -c 3000000 /dev/urandom >"$work/large"
echo small >"$work/small"
client "mkdir dir; put $work/large dir/large; put $work/small dir/small" >"$work/said" ||
    fail "a client cannot write: $(cat "$work/said")"
cmp "$work/large" "$share/dir/large" || fail "a large file has come as something else"
[ "$(cat "$share/dir/small")" = small ] || fail "a small file has: $(cat "$share/dir/small")"
client "rename dir/small dir/renamed" >"$work/said" || fail "a client cannot rename: $(cat "$work/said")"

# A client that watches a folder hears of what is changed past the server, and keeps the mount busy until it is
# sent away.
stdbuf --output=L smbclient "${to_server[@]}" --command "notify dir" >"$work/heard" 2>&1 </dev/null &
watcher=$!
heard() { ts 1 put dir/news "$RANDOM" && grep -q news "$work/heard"; }
wait_for 30 heard || fail "a client hears nothing of a new file: $(cat "$work/heard")"
umount "$share" 2>/dev/null && fail "no client works in the mount"
smbcontrol --configfile "$server/smb.conf" smbd close-share files || fail "smbcontrol"
wait_for 20 umount "$share" || fail "the mount does not end under the server"
kill "$watcher" 2>/dev/null
wait "$watcher" 2>/dev/null
wait "${pid_of[share]}" || fail "it ends with $?"
mount_share
client "get dir/large $work/large.back; get dir/renamed $work/small.back; del dir/renamed" >"$work/said" ||
    fail "a client cannot go on: $(cat "$work/said")"
cmp "$work/large" "$work/large.back" || fail "a large file is another one behind the new mount"
cmp "$work/small" "$work/small.back" || fail "a small file is another one behind the new mount"
[ "$(ls "$share/dir")" = $'large\nnews' ] || fail "there is: $(ls "$share/dir")"

# "Previous Versions", with the settings of the manual. A named snapshot has a time that is no full minute.
wait_for 20 ts 1 config retention none || die "config retention" # or one could have the same minute
mkdir "$share/photos"
echo old >"$share/photos/file"
ts 1 snapshot before >/dev/null || die "no snapshot"
echo new >"$share/photos/file"
to_server[-1]=//127.0.0.1/photos
version=$(client "allinfo file" | grep '^@GMT-' | sort | tail -n 1)
[ -n "$version" ] || fail "no previous version is listed: $(client "allinfo file")"
client "get $version/file $work/previous" >"$work/said" || fail "a previous version cannot be read: $(cat "$work/said")"
[ "$(cat "$work/previous")" = old ] || fail "the previous version has: $(cat "$work/previous")"

kill -TERM "${pid_of[smbd]}"
wait "${pid_of[smbd]}"
unset "pid_of[smbd]"
true
