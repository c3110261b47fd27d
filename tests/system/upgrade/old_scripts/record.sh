# shellcheck shell=bash
# Runs steps, and records their results for compare.py. The environment has $programs, the search path of the programs under
# test; $released_programs, $protocol and $manual, which describe the release; and the directory $results.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../../lib.sh"
: "${programs:?}" "${released_programs:?}" "${protocol:?}" "${manual:?}" "${results:?}"
cd "$work" || die "no scratch directory"
umask 022
export work LC_ALL=C
skip_final_check "the programs may be older than the check"

# The wrappers note each call for manual.py. $node replaces the default node, and `ssh HOST` sets it.
mkdir bin
cat >bin/toystore <<'END'
#!/bin/bash
PATH=$programs:$PATH toystore ${node:+--node "$node"} "$@"
status=$? IFS=$'\t'
echo $status >>"$work/statuses"
[ $status != 0 ] || echo "toystore$IFS$*" >>"$results/calls"
exit $status
END
cat >bin/toystored <<'END'
#!/bin/bash
IFS=$'\t'
echo "${0##*/}$IFS$*" >>"$results/calls"
PATH=$programs:$PATH exec "${0##*/}" "$@"
END
cp bin/{toystored,mount.toystore}
cat >bin/ssh <<'END'
#!/bin/bash
node=127.0.0.11 PATH=$work/bin:$PATH exec sh -c "${*:2}"
END
chmod +x bin/*
PATH=$work/bin:$PATH

steps=0
# record KIND COMMAND [SCRIPT]: writes NUMBER.step with the kind, the exit status and the command, and NUMBER.out and .err.
record() {
    local file status
    printf -v file %s/%04d "$results" $((++steps))
    : >"$work/statuses"
    timeout 500 bash -o pipefail -c "${3:-$2}" </dev/null 2>"$file.err" | sed "s|$work|WORK|g" >"$file.out"
    status=${PIPESTATUS[0]}
    [ "$1" != recipe ] || status=$status:$(sort "$work/statuses" | paste -sd ,)
    printf '%s\t%s\t%s\n' "$1" "$status" "${2//$'\n'/ }" >"$file.step"
}
# Each kind of step compares the exit status, which must be 0 in the release, and:
succeeds() { record status "$1"; } # nothing else
exact() { record exact "$1"; }     # the output
rows() { record rows "$1"; }       # the columns of each line
fields() { record fields "$1"; }   # the same, but new lines may appear
json() { record json "$1"; }       # the keys and their types
fails() { record fails "$1"; }     # the output, and the release must fail instead
# The kind "any" is for a command that fails in some releases, and may succeed today.
# report rows|fields ARGUMENTS: a command in both of its forms.
report() {
    "$1" "toystore $2"
    json "toystore --json $2"
}
# recipe FILE: an example from the manual, word for word but for its directories. Compares the status of each call.
recipe() { record recipe "$(<"$1")" "$(sed -E "s#(^| )/(mnt|var|tmp)/#\1$work/\2/#g" "$1")"; }
since() { ((protocol >= $1)); }
# fails_since PROTOCOL COMMAND: the step "fails" from that release on, and "exact" before it.
fails_since() { if since "$1"; then fails "$2"; else exact "$2"; fi; }

# run_node I [OPTION...]: the node "nodeI" at 127.0.0.I.
run_node() {
    "${TOYSTORED:-toystored}" --data "$work/d$1" --host "127.0.0.$1" --name "node$1" --probe-interval 500 --handoff-interval 200 \
        --partitions 16 "${@:2}" >>"$work/n$1.log" 2>&1 &
    pid_of[$1]=$!
}
has_members() { [ "$(toystore --node "127.0.0.$1" --json status 2>/dev/null | json_number layout_members)" = "$2" ]; }
# is_up I MEMBERS: waits until the cluster of that node is healthy.
is_up() {
    { wait_for 90 has_members "$1" "$2" && wait_for 90 toystore --node "127.0.0.$1" status --wait 10; } ||
        die "node $1 is not in a healthy cluster of $2"
}
# run_mount DIRECTORY [OPTION...]
run_mount() {
    mkdir -p "$1"
    "${MOUNT_TOYSTORE:-mount.toystore}" "$PWD/$1" -f "${@:2}" >>"$work/mounts.log" 2>&1 &
    pid_of[$1]=$!
    wait_for 60 answers "$1" || die "the mount does not come up: $*"
}
end_mount() {
    umount "$1" && wait "${pid_of[$1]}"
    unset "pid_of[$1]"
}
end_nodes() { for i in "$@"; do kill_node "$i"; done; }
