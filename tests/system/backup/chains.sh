#!/usr/bin/env bash
# restore refuses a chain with a gap before it changes anything, and a pipe loses no changes.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
released=$(realpath "$(dirname "$0")/released")
start_cluster 1
start_mount m --seed "$(host 1)"
m=$work/m
cd "$work" || die "no scratch directory"
exits() { # STATUS WORDS ARGUMENT...
    ts 1 "${@:3}" 2>said
    [ $? = "$1" ] || fail "${*:3}: the status is not $1: $(cat said)"
    [ -z "$2" ] || grep -q -e "$2" said || fail "${*:3}: says: $(cat said)"
}
same() { diff -r "$m/t" "$m/$1" || fail "$1 is not the tree"; }
chain_of() { # ARCHIVE...: the directory "picked" has them, in this order
    local n=0 archive
    rm -rf picked && mkdir picked
    for archive; do cp "$archive" "picked/$((++n)).tar"; done
}
refused() { # WORDS ARCHIVE...
    chain_of "${@:2}"
    exits 1 "$1" restore picked refused
    exits 1 "$1" restore picked refused --only 1
    exits 1 "$1" restore --check picked
    [ ! -e "$m/refused" ] || fail "a refused chain has created its target: ${*:2}"
}

mkdir a b older "$m/t"
for n in 1 2; do
    echo "older $n" >"$m/t/1"
    exits 0 "" backup "older/$n.tar" t --index older/index
done
for n in 1 2 3; do
    echo "$n" >"$m/t/$n"
    exits 0 "" backup "a/$n.tar" t --index a/index
    [ "$n" = 3 ] || exits 0 "" backup "b/$n.tar" t --index b/index
    [ "$n" != 1 ] || cp a/index copied
    [ "$n" != 2 ] || exits 0 "" backup fork.tar t --index copied
done
exits 0 "" backup a/4.tar t --index a/index
exits 0 "" backup single.tar t
for archive in a/*.tar; do
    [ -z "$(tar -tf "$archive" 2>&1 >/dev/null)" ] || fail "GNU tar complains about $archive"
    python3 -m tarfile -t "$archive" || fail "Python cannot read $archive"
done
[ -z "$(tar -tf a/4.tar)" ] || fail "an archive without changes has members"

# ---- an archive that the chain needs is not replaced
cp -r a a.before
for n in 1 2 3; do exits 1 "needs this archive" backup "a/$n.tar" t --index a/index; done
for n in 1 2 4; do
    exits 0 "kept as $n.tar.replaced" backup "a/$n.tar" t
    exits 0 "" backup "a/$n.tar" t # replaces an archive of no chain
    [ ! -s said ] || fail "a warning about an archive of no chain: $(cat said)"
    mv "a/$n.tar.replaced" "a/$n.tar" || fail "the archive of the chain is not kept"
done
exits 0 "" backup single.tar t
for n in 1 2; do cp "a/$n.tar" twice.tar && exits 0 "kept as twice.tar.replaced" backup twice.tar t; done
cat twice.tar.replaced twice.tar.replaced.2 | cmp - <(cat a/1.tar a/2.tar) || fail "a kept archive is overwritten"
diff -r a a.before || fail "a refused backup has changed the chain"
mkdir again && cp b/1.tar again/1.tar && cp b/2.tar again/2.tar
exits 0 "" backup again/1.tar t --index again/index
exits 0 "" backup again/2.tar t --index again/index # of another chain
head -c 300000 /dev/urandom >"$m/t/large"
ts 1 backup - t --index again/index | head -c 20000 >again/3.tar
exits 0 "" backup again/3.tar t --index again/index # failed
rm "$m/t/large"
exits 0 "--confirm" backup - t --index again/index | cat >again/4.tar
exits 0 "" backup again/4.tar t --index again/index # unconfirmed
exits 1 "needs this archive" backup again/4.tar t --index again/index
exits 0 "" restore again replaced && same replaced
sed -i 's/"whole_store"/"whole_st0re"/' again/4.tar
exits 1 "label cannot be read" backup again/4.tar t --index again/index
exits 0 "kept as 4.tar.replaced" backup again/4.tar t
mv again/4.tar.replaced again/4.tar

# ---- a directory of archives
refused "archive 2 is missing" a/{1,3}.tar
refused "archive 3 is missing" a/{1,2,4}.tar
refused "full backup" a/{2,3}.tar
refused "order is wrong" a/{1,2,3,2}.tar
refused "different chain" a/1.tar b/2.tar
refused "copy of the index" a/1.tar fork.tar a/3.tar
sed 's/"whole_store"/"whole_st0re"/' a/2.tar >corrupt.tar
refused "label is corrupt" a/1.tar corrupt.tar
chain_of a/{1,3}.tar
exits 0 "archive 2 is missing" restore picked accepted --accept-loss
[ "$(cd "$m/accepted" && echo *)" = "1 3" ] || fail "--accept-loss does not restore the archives"
gzip <a/2.tar >2.gz
chain_of a/1.tar 2.gz single.tar a/{3,4}.tar
exits 0 "" restore --check picked
exits 0 "" restore picked whole && same whole

# ---- a full backup starts over
chain_of older/{1,2}.tar a/{1,2,3}.tar
exits 0 "" restore --check picked
exits 0 "begins a new chain" restore picked twice && same twice
exits 0 "" restore picked only-new --only 3
refused "different chain" older/1.tar a/1.tar older/2.tar
refused "archive 2 is missing" older/1.tar a/{1,3}.tar
refused "order is wrong" a/{1,2,1}.tar
refused "older than picked/2.tar" a/{1,2}.tar older/1.tar
exits 0 "" restore older/1.tar inbox
head -c 3000 a/1.tar >cut.tar && chain_of older/2.tar cut.tar
exits 1 "truncated" restore picked inbox
chain_of older/2.tar a/{1,2,3}.tar
for _ in continued repeated; do exits 0 "" restore picked inbox && same inbox; done

# ---- corrupt contents
mkdir sums "$m/s" && echo first >"$m/s/a" && yes precious | head -c 700000 >"$m/s/b"
exits 0 "" backup sums/1.tar s --index sums/index
rm "$m/s/a" && echo later >"$m/s/c"
exits 0 "" backup sums/2.tar s --index sums/index
exits 0 "" restore --check - < <(gzip <sums/1.tar)
exits 1 "lost its checksum" restore --check - < <(head -c "$(grep -abo PaxHeaders/global sums/1.tar | sed -n '2s/:.*//p')" sums/1.tar)
printf X | dd of=sums/1.tar bs=1 seek=400000 conv=notrunc status=none
exits 1 "does not match its checksum" restore --check sums
exits 1 "does not match its checksum" restore sums summed
exits 1 "does not match its checksum" restore - summed < <(cat sums/1.tar)
exits 1 "does not match its checksum" restore sums summed --only b
exits 0 "may be corrupt" restore sums summed --accept-loss
[ "$(cd "$m/summed" && echo *)" = "b c" ] || fail "--accept-loss does not restore the chain"

# ---- several commands and pipes
exits 0 "" restore a/3.tar alone
exits 0 "" restore a/1.tar steps
exits 1 "archive 2 is missing" restore - steps <a/3.tar
exits 1 "different chain" restore b/2.tar steps
exits 1 "not restored" restore - steps < <(head -c 4096 a/2.tar)
exits 1 "archive 2 is missing" restore a/3.tar steps
[ ! -e "$m/steps/3" ] || fail "a refused archive was restored"
chain_of a/{2,3}.tar
exits 0 "" restore picked steps
exits 0 "" restore picked steps && same steps
exits 1 "order is wrong" restore a/2.tar steps
exits 1 "another backup follows" restore - joined < <(cat a/{1,2}.tar)
exits 1 "another backup follows" restore - steps < <(cat a/{4,3}.tar)

# ---- a pipe whose reader fails after the last byte
echo 5 >"$m/t/5" && rm "$m/t/1"
exits 0 "--confirm a/index" backup - t --index a/index | cat >lost.tar
echo 6 >"$m/t/6"
! grep -q "never confirmed" said || fail "a confirmed index gives a warning"
exits 0 "warning: .*never confirmed" backup - t --index a/index | cat >a/6.tar
exits 0 "" restore a without && same without
cp lost.tar a/5.tar
exits 0 "" restore a with && same with
exits 0 "" backup --confirm a/index
exits 1 "no complete backup" backup --confirm a/index
echo 7 >"$m/t/7"
exits 0 "" backup - t --index a/index >a/7.tar
[ "$(tar -tf a/7.tar | xargs)" = "./ 7" ] || fail "after a confirmation: $(tar -tf a/7.tar | xargs)"
[ ! -s said ] || fail "after a confirmation: $(cat said)"
[ ! -e a/index.pending ] || fail "a regular file needs a confirmation"

# ---- an increment opens a directory only when the files that it protected are gone
mkdir -m 700 c "$m/t/d" && echo secret >"$m/t/d/secret"
exits 0 "" backup c/1.tar t --index c/index
rm "$m/t/d/secret" && chmod 755 "$m/t/d" && head -c 100000 /dev/urandom >"$m/t/d/large"
exits 0 "" backup c/2.tar t --index c/index
exits 0 "" restore c/1.tar opened
exits 1 "wider permissions" restore - opened < <(head -c 50000 c/2.tar)
[ "$(stat -c %a "$m/opened/d")" = 700 ] || fail "a failed increment exposes a deleted file"
exits 0 "" restore c/2.tar opened
[ "$(stat -c %a "$m/opened/d")" = 755 ] || fail "the directory stays private"

# ---- the archives and the index of a release without labels
mkdir old && tar -C old -xf "$released/c23a1554.tar.xz" && rm -r "$m/t"
exits 0 "" restore old t
[ "$(cd "$m/t" && echo * d/* && cat link)" = $'d link same d/one d/two\ntwo' ] || fail "the old chain"
exits 0 "" restore old/2.tar older-alone
exits 1 "names no cluster" backup old/3.tar t --index old/index
