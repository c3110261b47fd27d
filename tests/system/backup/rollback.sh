#!/usr/bin/env bash
# rollback.sh PROTOCOL: while that protocol version is active, its release and this one continue each other's chain of backups.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
protocol=${1:?usage: rollback.sh PROTOCOL}
old=$("$system_tests/upgrade/build_release.sh" "$BUILD" "$protocol") || exit
TOYSTORED=$old/toystored start_cluster 1 --partitions 16
speaks() { [ "$(ts 1 status --json 2>/dev/null | json_number protocol)" = "$protocol" ]; }
wait_for 60 speaks || die "the node does not reach protocol version $protocol"
cd "$work" || die "no scratch directory"
old() { "$old/toystore" --node "$(host 1)" "$@"; }
new() { ts 1 "$@"; }
refused() { # WORDS ARGUMENT...
    new "${@:2}" 2>said
    { [ $? = 1 ] && grep -q "$1" said; } || fail "${*:2}: $(cat said)"
}

# write_chain NAME RELEASE...: each release changes the directory NAME, and backs it up.
write_chain() {
    local name=$1 release n=0
    mkdir "$name"
    old put "$name/unchanged" 0 || die "put"
    for release in "${@:2}"; do
        ((n == 0)) || old rm "$name/$n" || die "rm"
        n=$((n + 1))
        old put "$name/$n" "$n" || die "put"
        "$release" backup --live "$name/$n.tar" "$name" --index "$name/index" || die "$name: backup $n exits with $?"
        ((n == 1)) || ! tar -tf "$name/$n.tar" | grep -q unchanged || fail "$name: backup $n is not incremental"
    done
    new restore --check "$name" || fail "$name: the check exits with $?"
    for _ in first again; do new restore "$name" "copy-$name" || fail "$name: restore exits with $?"; done
    [ "$(new ls "copy-$name" | xargs)" = "$n unchanged" ] || fail "$name restores $(new ls "copy-$name" | xargs)"
}
write_chain upgraded old new new old new
write_chain fresh new new new old new
old restore fresh by-old || fail "the older release does not restore the chain"

# The older format also keeps the number of the next archive and the name of the cluster.
mv fresh/2.tar aside.tar
refused "archive 2 is missing" restore --check fresh
start_node 2 --seed "$(host 2)" --partitions 16
wait_for 20 settled 2 1 || die "the second cluster does not come up"
refused "is the index of another cluster" --node "$(host 2)" backup --check fresh/index

mkdir increments && cp upgraded/[23].tar increments
refused "full backup" restore --check increments
write_chain begun old
refused "not replaced" backup begun/1.tar begun --index begun/index

# A standby has restored the older release's archives, and then removed them.
write_chain standby old old new
mkdir inbox && mv standby/3.tar inbox
refused "full backup" restore inbox missing
refused "full backup" restore inbox copy-begun --only 3
old restore standby at-standby || die "the older release does not restore its archives"
refused "full backup" restore --check inbox
new restore inbox at-standby || fail "the first archive after the upgrade is not restored"
[ "$(new ls at-standby | xargs)" = "3 unchanged" ] || fail "the standby has $(new ls at-standby | xargs)"
new put emptied/file x && new rm emptied/file
refused "full backup" restore inbox emptied

# Before protocol version 6, repair cannot check the files, and that is no failure.
new repair >/dev/null 2>said || fail "repair exits with $?: $(cat said)"
[ "$(grep -c 'check of the files was skipped' said)" = $((protocol < 6)) ] || fail "repair says: $(cat said)"
