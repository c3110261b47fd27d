#!/usr/bin/env bash
# everyday_costs.sh: waits and disk syncs per file of everyday jobs, on three nodes that have been in use. Tombstones
# were collected, the mount is new, and the existing trees are in a snapshot. wait_count.c defines a wait.
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/removal_cost.sh
. "$system_tests/lib/removal_cost.sh"
# shellcheck source=tests/system/lib/aged_cluster.sh
. "$system_tests/lib/aged_cluster.sh"
files=400 in=$work/in m=$work/new
git=(env GIT_CONFIG_GLOBAL=/dev/null git -c "safe.directory=*" -c user.name=test -c user.email=test@localhost)

# Makes the trees old, changed and empty as directories and tar files, and the first two as branches of a repository.
make_inputs() {
    local tree
    python3 -c '
import os, random, sys
chance = random.Random(1)
for tree, mtime in ("old", 1.5e9), ("changed", 1.6e9), ("empty", 1.5e9):
    for n in range(int(sys.argv[2])):
        path = f"{sys.argv[1]}/{tree}/{n // 40}/{n // 10}/{n}"
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb") as file:
            file.write(b"" if tree == "empty" else chance.randbytes(chance.randrange(300, 8000)))
        os.utime(path, (mtime, mtime))' "$in" $files && "${git[@]}" init -q --bare -b old "$in/git" || return
    for tree in empty changed old; do
        tar -C "$in/$tree" -cf "$in/$tree.tar" . || return
        [ $tree != empty ] || continue
        "${git[@]}" -C "$in/git" symbolic-ref HEAD refs/heads/$tree &&
            "${git[@]}" -C "$in/git" --work-tree="$in/$tree" add -A &&
            "${git[@]}" -C "$in/git" --work-tree="$in/$tree" commit -qm $tree || return
    done
}

extract() { mkdir -p "$2" && tar -C "$2" -xf "$in/$1.tar"; } # TREE DIR
create_files() {
    python3 -c 'import sys; [open(f"{sys.argv[1]}/{n}", "x").close() for n in range(int(sys.argv[2]))]' "$1" $files
}

# Runs a job, and sets `waits` and `syncs` to its totals. Without any job, each node also syncs once a second.
measure() { # NAME COMMAND...
    local began=$SECONDS
    job=$1 waits=$(stat -c %s "$work/waits") syncs=$(stat -c %s "$work/syncs")
    "${@:2}" || fail "$job exits with $?"
    waits=$(($(stat -c %s "$work/waits") - waits)) syncs=$(($(stat -c %s "$work/syncs") - syncs))
    echo "$job: $(per_file $waits $files) waits and $(per_file $syncs $files) syncs per file"
    syncs=$((syncs - 3 * (SECONDS - began)))
    ((waits >= files)) || fail "the counter misses waits of $job"
}
at_most() { # HUNDREDTHS waits|syncs
    ((100 * ${!2} <= $1 * files)) || fail "$job has $(per_file "${!2}" $files) $2 per file, over $(per_file "$1" 100)"
}
has_tree() { diff -r -x .git "$in/$1" "$2" >/dev/null || fail "$job has not produced the tree '$1'"; } # TREE DIR

make_inputs || die "the inputs cannot be made"
start_counted_cluster
age_cluster "$(host 1)" "$work/m" 2000 || die "the tombstones are not collected"
mkdir "$work/m/created" && extract old "$work/m/chmod" && extract old "$work/m/tar" &&
    rsync -a "$in/old/" "$work/m/renamed" && cp -rs "$in/old" "$work/m/links" &&
    "${git[@]}" clone -q "file://$in/git" "$work/m/git" || die "the trees cannot be written"
ts 1 snapshot old >/dev/null && umount "$work/m" || die "no snapshot is taken"
[ -s "$work/syncs" ] || die "the counter misses syncs"
within[new]="env LD_PRELOAD=$BUILD/tests/system/libwait_count.so${LD_PRELOAD:+:$LD_PRELOAD} WAIT_COUNT=$work/waits"
within[new]+=" ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0"
start_mount new --seed "$(host 1)" "${production_probes[@]}"

measure "a create" create_files "$m/created"
at_most 110 waits
measure "tar x of empty files" extract empty "$m/empty"
at_most 280 waits
has_tree empty "$m/empty"
measure "rsync -a" rsync -a "$in/old/" "$m/rsync"
at_most 700 waits
has_tree old "$m/rsync"
measure "chmod -R" chmod -R g+w "$m/chmod"
at_most 140 waits
at_most 50 syncs
has_tree old "$m/chmod"
[ "$(find "$m/chmod" -type f -perm -g+w | wc -l)" = $files ] || fail "chmod -R has missed files"
measure "chmod -R after rsync" chmod -R go-rwx "$m/renamed"
at_most 140 waits
at_most 50 syncs
has_tree old "$m/renamed"
[ -z "$(find "$m/renamed" -perm /go+rwx)" ] || fail "$job has missed files"
measure "chown -hR of symlinks" chown -hR "$(id -u)" "$m/links"
at_most 140 waits
has_tree old "$m/links"
measure "tar x over a tree" extract changed "$m/tar"
at_most 50 syncs
has_tree changed "$m/tar"
measure "git checkout" "${git[@]}" -C "$m/git" checkout -q changed
at_most 50 syncs
has_tree changed "$m/git"

job="the snapshot"
for tree in chmod tar git; do has_tree old "$m/.toystore/at/old/$tree"; done
[ -z "$(find "$m/.toystore/at/old/chmod" -type f -perm -g+w)" ] || fail "the snapshot has the new modes"
