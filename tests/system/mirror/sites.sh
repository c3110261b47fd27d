# shellcheck shell=bash
# Two clusters of one node each, for the tests of toystore mirror: node 1 is "near", and node 2 is "far".
# Each is mounted at $work/NAME. tests/system/manual/mirror.sh has clusters with different secrets.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

near() { ts 1 "$@"; }
far() { ts 2 "$@"; }
has_snapshots() { "$1" snapshot probe >/dev/null && "$1" snapshot --release probe; }

says() { # STATUS TEXT COMMAND...
    local status=$1 text=$2
    shift 2
    "$@" >"$work/out" 2>&1
    [ $? = "$status" ] && { [ -z "$text" ] || grep -qF -- "$text" "$work/out"; } && return
    fail "$* does not end with $status and \"$text\": $(cat "$work/out")"
}
printed_code() { sed -n 's/.*--overwrite \([0-9a-f]*\).*/\1/p' "$work/out"; } # of the last says()

start_site() { # NUMBER NAME [node options]
    local number=$1 name=$2
    shift 2
    ${within[$number]:-} toystored --data "$work/d$number" --host "$(host "$number")" --name "$name" \
        --probe-interval 200 "$@" >>"$work/n$number.log" 2>&1 &
    pid_of[$number]=$!
    wait_for 60 settled "$number" 1 || die "$name does not come up"
    start_mount "$name" --seed "$(host "$number")" --host "127.0.0.2$number" -o acl
    wait_for 60 has_snapshots "$name" || die "$name takes no snapshots"
}

# run_python SCRIPT ARGUMENTS...: with the modules of the backup and soak tests.
run_python() {
    local here
    here=$(dirname "$0")
    note_kill # relay.py kills senders and receivers
    PYTHONPATH=$here/../backup:$here/../snapshots/soak:$here/../s3 python3 -B "$here/$1" "$work" "${@:2}"
}
