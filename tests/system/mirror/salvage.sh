#!/usr/bin/env bash
# The names that a single node loses in the salvage of its database stay in its mirror and its backups.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
start_node 1 --partitions 16
start_site 2 far
wait_for 60 has_snapshots near || die "near takes no snapshots"
cd "$work" || die "no scratch directory"
mirror() { near mirror docs --state state -- toystore --node "$(host 2)" receive docs; }

mkdir chain
for name in {10..29}; do near put "docs/$name" "contents of $name $(head -c 3000 /dev/urandom | base64)"; done
says 0 "" mirror
says 0 "" near backup chain/1.tar docs --index index

stop_node 1
python3 - d1/db/*.log <<'PYTHON' || die "the file is not in the write-ahead log"
import sys
for path in sys.argv[1:]:
    with open(path, "r+b") as log:
        if (at := log.read().find(b"contents of 20")) >= 0:
            log.seek(at - at % 512)
            log.write(b"\x55" * 512)
            sys.exit(0)
sys.exit(1)
PYTHON
start_node 1 --partitions 16
wait_for 60 settled 1 1 || die "the node does not salvage its database"
near get docs/20 >/dev/null 2>&1 && die "the salvage has lost nothing"

says 1 "names no files" mirror
says 1 "names no files" near backup chain/2.tar docs --index index
[ "$(far ls docs | wc -l)" = 20 ] || fail "the mirror has only $(far ls docs | xargs)"

far backup - docs | near restore - docs || fail "the mirror is not copied back"
acknowledge_losses 1
says 0 "" near backup chain/3.tar docs --index index
says 0 "" far restore chain restored
[ "$(far ls restored | wc -l)" = 20 ] || fail "the chain restores only $(far ls restored | xargs)"
