#!/usr/bin/env bash
# A bare name is a key, also in a mount (toystore(1), PATHS). On a terminal, a command that changes a key refuses it
# and shows spellings that work. Scripts keep its meaning, "not found" suggests ./NAME, and another cluster is named.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
cd "$work" || die "no directory"

typed() { # STATUS TEXT WORDS: runs $first, then toystore WORDS, on a terminal, and sets $shown
    local status
    shown=$(SHELL=/bin/sh script -qec "${first:-} $toystore $node_option $3" /dev/null </dev/null)
    status=$?
    shown=${shown//$'\r'/}
    [[ $status = "$1" && $shown = *"$2"* ]] || fail "on a terminal in $PWD, $3: status $status: $shown"
}
refused() { typed 2 "write $2 for the working directory, or $3 for the root" "$1"; } # WORDS HERE ROOT
has() { [ "$(cd / && ts 1 get -- "$1" 2>/dev/null)" = "$2" ] || fail "$1 does not contain '$2'"; }

start_cluster 1
node=(--node "$(host 1)") node_option=${node[*]}
toystore=$(command -v toystore) # a search of PATH can block in a stalled mount
start_mount m --seed "$(host 1)" --host "$(host 20)"
for key in README logs/a team/README team/notes team/sub/a; do ts 1 put $key $key || die "put"; done
start_mount part --seed "$(host 1)" --host "$(host 21)" --root team
start_mount other --host "$(host 22)" --store memory
ts 1 snapshot before >/dev/null || die "snapshot"
ts 1 rm team/notes
echo g >g && tar -cf g.tar g

# ---- every command that changes a key refuses, whether or not ./NAME exists ----
for directory in m/team part; do
    cd "$work/$directory" || die "cd"
    for words in "rm logs" "rm -r logs" "put logs v" "put logs </dev/null" "cp -r logs /x" "cp -r /README logs" \
        "undelete logs" "restore $work/g.tar logs" "quota logs 1G" "quota logs none" "class logs copies" \
        "class logs --compress off" "class logs --snapshots off" "class logs --rewrite" "history --forget logs" \
        "mirror logs --state $work/state -- true" "receive logs --promote"; do
        refused "$words" ./logs /logs
    done
    refused "rm README" ./README /README
    refused "cp -r sub new" ./sub /sub
    [[ $shown = *"./new for the working directory, or /new"* ]] || fail "cp does not name both paths: $shown"
done
has README README
has logs/a logs/a

# ---- the spellings work ----
cd "$work/part" || die "cd"
local_name=${work#/}/m/x # with one slash, this key would lead into a mount
while read -r name; do
    typed 2 "for the root" "put -- \"$name\" v"
    spellings=${shown#*; write }
    typed 0 "" "put ${spellings%% for the working*} here"
    spellings=${spellings#*, or }
    typed 0 "" "put ${spellings% for the root} root"
    has "team/$name" here
    has "$name" root
done <<EOF
new
it's new
-dash
etc/new
$local_name
EOF
typed 2 "write //usr/new" "put /usr/new v"
typed 0 "" "undelete ./notes"
typed 0 "" "rm ./notes"

# ---- commands that only read, scripts, and the root of a mount ----
cd "$work/m/team" || die "cd"
typed 0 logs/a "get logs/a"
typed 1 "has no quota" "quota logs"
[[ $shown != *./logs* ]] || fail "a directory that exists gets a suggestion: $shown"
typed 0 "" "put captured 1 >/dev/null"
typed 0 "" "put silenced 2 2>/dev/null"
prints "" "${node[@]}" put scripted 3
has captured 1 && has silenced 2 && has scripted 3
says 2 "write ./sub for that one" "${node[@]}" rm -r sub
says 0 "removed logs" "${node[@]}" rm -r logs
cd "$work/m" || die "cd"
typed 0 "" "rm scripted"
typed 1 "no such file" "get scripted"
[[ $shown != *./scripted* ]] || fail "a suggestion of the same key: $shown"

# ---- not found ----
cd "$work/m/team" || die "cd"
for words in get "get --at before" ls stat du rm "rm -r" quota class history "history --forget" undelete \
    "undelete --at before" "diff before" check locks "backup $work/out.tar"; do
    read -ra command <<<"$words"
    says 1 "write ./notes for the working directory" "${node[@]}" "${command[@]}" notes
done
says 1 "write ./notes" "${node[@]}" cp notes copy
says 1 "write ./sub/copy" "${node[@]}" cp README sub/copy
says 1 "write ./notes" "${node[@]}" mirror notes --state "$work/state" -- true
[ -z "$(ts 1 get notes 2>/dev/null)" ] || fail "the suggestion is on standard output"

# ---- a working directory in a snapshot, and one that was deleted ----
cd "$work/m/.toystore/at/before/team" || die "cd"
typed 2 "write /team/README for this directory outside the snapshot, or /README for the root" "rm README"
refused "undelete notes" ./notes /notes
typed 0 "" "undelete ./notes"
has team/notes team/notes
cd .. || die "cd"
typed 2 "write /README for the root" "rm README"
{ mkdir "$work/m/gone" && cd "$work/m/gone" && rmdir ../gone; } || die "cd"
typed 2 "was deleted or moved; write /README for the root" "rm README"

# ---- another cluster ----
cd "$work/other" || die "cd"
says 0 "is in $work/other, a mount of another cluster; for that cluster, use --node $(host 22)" "${node[@]}" members
prints README "${node[@]}" get README 2>/dev/null
typed 2 "write ./README without --node for the working directory, or /README" "rm README"
typed 0 "another cluster" "put /warned v"
for directory in m part; do
    [ "$(cd "$work/$directory" && ts 1 get README 2>&1)" = README ] || fail "a warning in $directory"
done

# ---- a stalled mount, in which a shell could not even start ----
cd "$work/m" || die "cd"
first="trap 'kill -CONT ${pid_of[m]}' EXIT; kill -STOP ${pid_of[m]};"
typed 0 README "get README >$work/out 2>&1 && /bin/cat $work/out"
[ "$shown" = README ] || fail "a script in a stalled mount: $shown"
typed 2 "a mount of an unknown cluster" "rm README"
typed 0 "" "rm /README"
cd "$work" || die "cd"
