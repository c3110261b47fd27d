#!/usr/bin/env bash
# A mirror deletes files only on the word of the same source: the source is rebuilt, forged and rolled back.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
start_site 1 near
start_site 2 far
receiver=(toystore --node "$(host 2)" receive)
relay=(python3 -BS "$(dirname "$0")/relay.py")
# Each side takes the other for one that has no --overwrite.
# shellcheck disable=SC2016 # the inner shell expands them
older=(bash -c 'exec "$@" < <("$0")' "$BUILD/tests/system/mirror/older_peer")

send() { near mirror "$1" --state "$work/$1.state" "${@:2}"; }  # DIR [OPTIONS] -- COMMAND...
mirror() { send "$1" -- "${receiver[@]}" "$@"; }                # DIR [OPTIONS OF THE RECEIVER]
snapshot_of() { "$1" history | grep -o "mirror-$2-[^ ,]*"; }    # SITE DIR
lists() { [ "$(far ls "$1" | xargs)" = "$2" ] || fail "$1 has \"$(far ls "$1" | xargs)\" instead of \"$2\""; }
rebuild_source() {
    umount -l "$work/near"
    kill_node near
    kill_node 1
    rm -r "$work/d1"
    start_site 1 near
}

says 2 "--overwrite takes" send docs --overwrite yes -- true
for name in docs lost older adopted empty; do
    near put "$name/first" one
    [ "$name" != empty ] || near rm empty/first
    if [ "$name" = adopted ]; then
        says 0 "" send adopted -- "${older[@]}" "${receiver[@]}" adopted
    fi
    says 0 "" mirror "$name"
done

# ---- first runs that are interrupted, and the one that is resumed ----
for name in resumed staged; do
    near put "$name/a" small
    head -c 3M /dev/urandom | near put "$name/b"
    says 3 "" send "$name" -- "${relay[@]}" victim=term bytes=2000000 -- "${receiver[@]}" "$name"
done
near snapshot --release "$(snapshot_of near resumed)"
says 0 "" mirror resumed
lists resumed "a b"

# ---- another directory with the name of the receiver's cut; the mirror has adopted the first one's id ----
name=$(snapshot_of near adopted)
mv "$work/near/adopted" "$work/near/away"
near put adopted/second two
near snapshot --release "$name"
near snapshot "$name" >/dev/null
says 1 "another directory than" mirror adopted
lists adopted first

# ---- a rebuilt cluster ----
name=$(snapshot_of near docs)
rebuild_source
for directory in docs lost older empty staged; do near put "$directory/second" two; done
cut=$(snapshot_of far docs)
says 1 "another cluster" mirror docs --discard-changes --demote --force
code=$(printed_code)
says 1 "another cluster" mirror docs --overwrite 00000001
near snapshot "$name" >/dev/null
says 1 "another cluster" mirror docs
near snapshot --release "$name"
lists docs first
[ "$(snapshot_of far docs)" = "$cut" ] || fail "a refused run has changed the cut"

# One confirmation covers the repetition of an interrupted run.
head -c 1M /dev/urandom | near put docs/large
says 3 "" send docs --overwrite "$code" -- "${relay[@]}" victim=link bytes=100000 -- "${receiver[@]}" docs
says 0 "all files are sent again" mirror docs
lists docs "large second"

says 0 "" mirror empty
says 1 "--overwrite" mirror staged
ls "$work"/far/staged/.toystore-mirror-*/*.part >/dev/null || fail "a refused run has removed staged files"
says 0 "" mirror staged --overwrite "$(printed_code)"
lists staged second

rm "$work/lost.state"
says 1 "mirror of another source" mirror lost
says 0 "" mirror lost --overwrite "$(printed_code)"
says 0 "" mirror lost
lists lost second
[ "$(snapshot_of far lost | wc -l)" = 1 ] || fail "the old mirror has left a snapshot"

# ---- older peers: either side refuses alone ----
says 1 "for toystore receive" send older -- "${older[@]}" "${receiver[@]}" older
says 1 "for toystore mirror" send older -- "${older[@]}" "${receiver[@]}" older --overwrite "$(printed_code)"
lists older first
says 0 "" send older --overwrite "$(printed_code)" -- "${older[@]}" "${receiver[@]}" older
lists older second

# ---- a code that stays in the job permits nothing more ----
says 0 "" mirror docs --overwrite "$code"
near snapshot --release "$(snapshot_of near docs)"
says 1 "no cut in common" send docs --overwrite "$code" -- "${receiver[@]}" docs --overwrite "$code"
code=$(printed_code)
rebuild_source
near put docs/third three
says 1 "another cluster" send docs --overwrite "$code" -- "${receiver[@]}" docs --overwrite "$code"
lists docs "large second"

# ---- the rebuilt site gets its files back ----
says 0 "is now the source" far receive docs --promote
says 1 "has failed over" mirror docs
says 1 "no cut in common" mirror docs --demote --force
rm -r "$work/near/docs"
far snapshot --release "$(snapshot_of far docs)"
says 0 "" far mirror docs --state "$work/back.state" -- toystore --node "$(host 1)" receive docs
[ "$(near get docs/second)" = two ] || fail "the rebuilt site lacks its files"
