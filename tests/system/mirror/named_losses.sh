#!/usr/bin/env bash
# A loss with paths stops exactly the mirror runs and incremental backups that could pass it on.
# No command can tell a removed name from a lost one, so the test removes names and reports them as a mount would.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
start_site 1 near
start_site 2 far
cd "$work" || die "no scratch directory"
cluster=$(near status --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["cluster"])')
spools=0 archives=0

spool() { # COUNT PATH: leaves a loss on this machine, for the next command or mount
    (umask 022 && mkdir -p "$XDG_STATE_HOME/toystore/.losses/$cluster")
    python3 - "$@" >spooled <<'PYTHON'
import os, sys
text = lambda value: bytes([0xC4, len(value)]) + value
loss = b"\x98\xcf" + os.urandom(8) + bytes([1, 1, int(sys.argv[1])]) + text(b"backlog") + text(b"m") + text(b"a test")
sys.stdout.buffer.write(b"\x92\x01\x91" + loss + text(sys.argv[2].encode() + b"\0"))
PYTHON
    mv spooled "$XDG_STATE_HOME/toystore/.losses/$cluster/$((++spools))"
}
mirror() { near mirror docs --state docs.state -- toystore --node "$(host 2)" receive docs; }
backup() { near backup "chain/$((++archives + 100)).tar" docs --index index "$@"; }
both_pass() {
    says 0 "" mirror
    says 0 "" backup
}
both_refuse() { # TEXT PATH: the mirror keeps the path
    cp index index.before
    says 1 "$1" backup
    says 1 "$1" mirror
    far get "$2" >/dev/null || fail "the mirror has deleted $2"
    cmp index index.before || fail "a refused backup has continued the chain"
    near backup - docs --index index 2>/dev/null | grep -aq toystore/gone && fail "a pipe gets the deletions"
    ! near history | grep '\.sending' || fail "the next run would send the refused cut"
    acknowledge_losses 1
}

mkdir chain
for name in docs/{a,b,c,kept,d/f} other/{a,kept}; do near put "$name" "$name"; done
both_pass

# ---- losses that took none of the removed names
near rm other/a
near rm docs/a
spool 1 other/a
spool 1 docs/kept
both_pass
lists_loss 1 docs/kept || fail "the losses were not delivered"
acknowledge_losses 1

# ---- a lost name, and a list that is incomplete
near snapshot before >/dev/null
near rm docs/b
spool 1 docs/b
says 1 "names docs/b" mirror
says 1 "may explain a removal" near diff before docs
both_refuse "names docs/b" docs/b
spool 2 other/kept
both_refuse "only some of its files" docs/b

# ---- the directory was renamed before the loss; the deletions follow the acknowledgement
mv near/docs/d near/docs/e
near rm docs/e/f
spool 1 docs/e/f
both_refuse "names docs/e/f" docs/d/f
both_pass
[ "$(far ls docs | xargs)" = "c e/ kept" ] || fail "the mirror has $(far ls docs | xargs)"

# ---- the record can be read but not written, so a loss stays with a mount, or on this machine
skip_final_check "one of two nodes stays down"
umount far
start_node 3
wait_for 60 settled 1 2 || die "the node does not join"
near rm docs/c
kill_node 3
spool 1 docs/c
is_adopted() { [ ! -e "$XDG_STATE_HOME/toystore/.losses/$cluster/$spools" ]; }
wait_for 60 is_adopted || die "the mount does not take the loss over"
says 3 "has not recorded a loss yet" backup --live
ts 1 losses 2>&1 | grep -q "may be incomplete.*has not recorded" || fail "losses does not mention the pending loss"
kill_node near
umount -l near
says 3 "cannot record a loss that waits on this machine" backup --live
