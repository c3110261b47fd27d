#!/usr/bin/env bash
# What bash offers for a word of toystore(1), with a cluster to ask: names of files and of members.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/../../../fs/service/completion.bash"
start_cluster 2
for key in photos/one photos/two phone "photos/with space"; do ts 1 put "$key" x || fail "put $key"; done

# The completion limits its question with timeout(1). This replaces the limit with $limit_s, so that a slow machine
# still gets its answers, and records the requested limit and the exit status.
limit_s=120
timeout() {
    command timeout "${limit_s:-$1}" "${@:2}"
    echo "$1 $?" >"$work/question"
}

offers() { # WORDS OFFERED: behind the node's address; the last word is being typed
    COMP_LINE="toystore --node $(host 1):3001 $1" COMPREPLY=()
    COMP_POINT=${#COMP_LINE}
    _toystore toystore "${1##*[ :]}" ""
    [ "${COMPREPLY[*]}" = "$2" ] || fail "'$1' is completed to '${COMPREPLY[*]}' instead of '$2'"
}
offers "re" "resume remove replace repair report restore receive"
offers "get ph" "phone photos/"
offers "get photos/" 'photos/one photos/two photos/with\ space'
offers "--json ls photos/t" "photos/two"
offers "put phone ph" ""
offers "remove " "n1 n2"
offers "replace n1 n" "n1 n2"
COMP_LINE="mount.toystore /mnt -o ro,not" COMP_POINT=28
_toystore mount.toystore "ro,not" -o
[ "${COMPREPLY[*]}" = "ro,notify=on ro,notify=off" ] || fail "-o ro,not is completed to '${COMPREPLY[*]}'"
cd "$work" && touch archive.tar
offers "restore arch" archive.tar
offers "backup archive.tar pho" "phone photos/"
offers "--lo" ""
offers "help re" "resume remove replace repair report restore receive"
offers "remove n1 --f" --force
offers "get --f" ""
offers "get --at 2h ph" "phone photos/"
offers "undelete photos/t" photos/two
offers "diff 2h pho" "phone photos/"
offers "diff --to 1h 2h pho" "phone photos/"
offers "diff 2h --t" --to
offers "mirror pho" "phone photos/"
offers "receive photos --d" "--demote --discard-changes"
offers "get ./arch" ./archive.tar
COMP_LINE="toystore --node $(host 1):3001 secret --http --below pho" COMPREPLY=()
COMP_POINT=${#COMP_LINE}
_toystore toystore pho --below
[ "${COMPREPLY[*]}" = "phone photos/" ] || fail "--below pho is completed to ${COMPREPLY[*]}"
offers "config " "history copies retention history-limit stripe backup-interval mirror-interval quorum"
offers "config quorum s" "strict sloppy"
offers "config history o" "on off"

# A member that has no name is called by its address.
toystored --data "$work/d3" --host "$(host 3)" --seed "$(host 1)" >"$work/n3.log" 2>&1 &
pid_of[3]=$!
known() { ts 1 --json members | grep -q "$(host 3):3001"; }
wait_for 20 known || fail "node 3 does not come"
offers "remove $(host 3):30" 3001

# No node: nothing is offered, soon.
kill -STOP "${pid_of[1]}"
rm "$work/question"
limit_s=
offers "get ph" ""
read -r requested_s status <"$work/question" || die "the question has no time limit"
[ "$status" = 124 ] && [ "$requested_s" -lt 5 ] ||
    fail "a node that hangs keeps the prompt waiting: status $status with a limit of $requested_s s"
exit 0
