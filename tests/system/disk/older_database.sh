#!/usr/bin/env bash
# Only the database of a single node goes back in time, with or without db.synced. The node keeps the newer value files,
# and finds them again when the newer database is put back. A crash leaves no value file behind.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
skip_final_check "databases are exchanged"

start() {
    start_node 1 --partitions 16
    wait_for 60 settled 1 1 || die "the node does not come up"
}
value() { # put|get KEY: a value that is too large for the database
    python3 -B - "$(dirname "$0")/../lib" "$@" <<'END'
import sys
sys.path.insert(0, sys.argv[1])
from register_load import Client, as_bytes
client, key = Client('127.0.0.2'), sys.argv[3]
if sys.argv[2] == 'put':
    sys.exit(client.call('CoordinatePut', key, key.encode() * 20000, {'durable': True})[1])
got, status = client.call('CoordinateGet', key, {})
sys.exit(status or not got['found'] or as_bytes(got['value']) != key.encode() * 20000)
END
}
restore() { # DIRECTORY NAME...
    for name in "${@:2}"; do
        rm -r "$work/d1/$name"
        cp -a "$work/$1/$name" "$work/d1/"
    done
}

start
value put old || die "put"
kill -STOP "${pid_of[1]}"
cp -a "$work/d1" "$work/image"
kill -CONT "${pid_of[1]}"
value put new || die "put"
kill_node 1
cp -a "$work/d1" "$work/current"

for names in "db" "db db.synced"; do
    read -ra parts <<<"$names"
    restore image "${parts[@]}"
    start
    wait_for 10 lists_loss 1 outdated || fail "$names: no loss is recorded"
    grep -rq newnewnew "$work"/d1/aside-*/values || fail "$names: the newer value file is not kept"
    value put interim || fail "$names: put"
    stop_node 1

    restore current "${parts[@]}"
    start
    for key in old new; do value get "$key" || fail "$names: the newer database lacks $key"; done
    grep -rq interiminterim "$work"/d1/aside-*/values || fail "$names: the interim value file is not kept"
    stop_node 1
    rm -r "$work/d1"
    cp -a "$work/current" "$work/d1"
done

orphan=$work/d1/values/00000000/00000000000000ff
echo "written, but not committed" >"$orphan"
start
[ ! -e "$orphan" ] || fail "a crash leaks a value file"
wait_for 30 ts 1 status || fail "not all is well after a crash"
