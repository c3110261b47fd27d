#!/usr/bin/env bash
# A snapshot that is taken during a run keeps the receiver's staged files under numbers. history --forget
# cannot relate them to a path, so it must not report a complete erasure. Its remedy erases them.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
relay=$(realpath "$(dirname "$0")/relay.py")
failing_relay=$(realpath "$(dirname "$0")/../history/failing_relay.py")
start_site 1 near
start_site 2 far
cd "$work" || die "no scratch directory"
far config retention none || die "automatic snapshots stay on" # they could fall into any run
mirror() { near mirror docs --state state -- "$@" toystore --node "$(host 2)" receive copy; }
is_on_disk() { grep -rqaF -- "$(head -c 40 secret)" d2; }

base64 -w 0 /dev/urandom | head -c 3000 >secret
near put docs/a-secret harmless || die "put"
far put elsewhere harmless || die "put"
says 0 "" mirror

# The run ends within the large file, after the small one has been staged.
near put docs/a-secret <secret || die "put"
head -c 30M /dev/urandom | near put docs/large || die "put"
note_kill
says 3 "" mirror python3 -B "$relay" victim=link bytes=25000000 --
far snapshot during >/dev/null || die "no snapshot"
staged=$(cd far/.toystore/at/during && grep -rlF -- "$(head -c 40 "$work/secret")" copy/.toystore-mirror-*) ||
    die "the snapshot has no staged copy"

says 0 "" mirror
near rm docs/a-secret || die "rm"
says 0 "" mirror
says 1 "search .toystore/at/*/${staged%/*} for" far history --forget copy/a-secret
grep "erased from all" out && fail "forget reports a complete erasure"
is_on_disk || die "the staged copy is not on the disk"

# The link is newer than the snapshots.
ln -s copy far/link || die "ln"
says 1 "search .toystore/at/*/${staged%/*} for" far history --forget link/a-secret

# A failed read must not pass for the absence of staged files.
cannot_check() { # RELAY REQUEST [TEXT]
    python3 "$failing_relay" "$(host "$1")" "$(host 2)" "$2" $((1 << 62)) "${@:3}" >"relay$1" &
    pid_of[relay$1]=$!
    wait_for 30 grep -q listening "relay$1" || die "no relay"
    says 1 "cannot check all snapshots for copies that a mirror has staged" ts "$1" history --forget copy/a-secret
}
cannot_check 8 list
cannot_check 9 get source # the note that has the receiver's path

far rm elsewhere || die "rm"
says 0 "erased from all" far history --forget elsewhere
says 0 "erased from all" far history --forget "$staged"
is_on_disk && fail "the staged copy remains on the disk"

# The last staged file is the beginning of the large one. A snapshot lists that file, so its erasure is complete.
far snapshot after >/dev/null || die "no snapshot"
near rm docs/large || die "rm"
says 0 "" mirror
says 0 "erased from all" far history --forget copy/large
