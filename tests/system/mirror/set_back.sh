#!/usr/bin/env bash
# A salvage sets files back, and loses a directory. After the acknowledgement, a mirror and a chain of backups keep
# their later copies and name them, until the files are written again.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
start_node 1 --partitions 16
start_site 2 far
wait_for 60 has_snapshots near || die "near takes no snapshots"
cd "$work" || die "no scratch directory"
skip_final_check "records are destroyed"
archives=100
mirror() { near mirror docs --state state -- toystore --node "$(host 2)" receive docs; }
backup() { near backup "chain/$((++archives)).tar" docs --index index; }
both_say() { # TEXT
    says 0 "$1" mirror
    says 0 "$1" backup
}
both_have() { # NAME=TEXT...
    local copy pair
    rm -rf far/restored
    says 0 "" far restore chain restored
    for copy in docs restored; do
        for pair in "$@"; do
            [ "$(far get "$copy/${pair%=*}")" = "${pair#*=}" ] || fail "$copy lacks $pair"
        done
    done
}
in_mount() { # COMMAND...
    start_mount near --seed "$(host 1)"
    (cd near/docs && "$@") || die "$* fails"
    umount near
    wait "${pid_of[near]}"
    unset "pid_of[near]"
}
restart() { # COMMAND...: runs while the node is stopped
    stop_node 1
    "$@" || die "$* fails"
    start_node 1 --partitions 16
    wait_for 60 settled 1 1 || die "the node does not come back"
    wait_for 60 has_snapshots near || die "near takes no snapshots"
}
damage_log() { # FROM TO
    python3 - "$@" d1/db/*.log <<'PYTHON'
import os, sys
with open(max(sys.argv[3:], key=os.path.getsize), "r+b") as log:
    data = log.read()
    begin, end = data.index(sys.argv[1].encode()), data.rindex(sys.argv[2].encode())
    log.seek(begin)
    log.write(b"\x55" * (end - begin))
PYTHON
}

mkdir chain
names=(plain dated chmodded renamed rewritten touched)
for name in "${names[@]}" intact; do near put "docs/$name" first; done
restart true # moves the log into tables
near put marker "the damage begins"
near put docs/dir/lost second
for name in "${names[@]}"; do near put "docs/$name" second; done
in_mount touch -d 2001-01-01 dated
near put marker "the damage ends"
head -c 30000 /dev/urandom | near put padding # so that the snapshots are in another block of the log
head -c 30000 /dev/urandom | near put padding
both_say ""
restart damage_log "the damage begins" "the damage ends"
[ "$(near get docs/plain)" = first ] || die "the salvage has set nothing back"
wait_for 30 lists_loss 1 . || die "no loss is recorded"
acknowledge_losses 1

near put docs/dir/new third
near put docs/intact third
in_mount chmod 600 chmodded
near backup - docs --index index 2>said | cat >/dev/null # is never confirmed
grep -q "plain: was set back" said || fail "the backup says: $(cat said)"
for _ in 1 2; do both_say "plain: "; done
both_have {plain,dated,chmodded,renamed,rewritten,touched,dir/lost}=second {dir/new,intact}=third
tar -xOf "chain/$archives.tar" .toystore/lost | grep -qz '^plain$' || fail "the archive does not name the file"
says 0 "lacks plain" far restore --check chain

near put docs/rewritten third
in_mount sh -c 'mv renamed moved && touch touched'
both_say "plain: "
both_have plain=second rewritten=third touched=first
[ "$(far get docs/moved)" = second ] || fail "the mirror has given up the copy of a renamed file"
[ "$(far get restored/renamed)" = second ] || fail "the chain has given up the copy of a renamed file"
