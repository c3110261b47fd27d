#!/usr/bin/env bash
# A cluster of amd64 and arm64 programs, with a secret and default timeouts. The arm64 programs are cross-compiled
# into $BUILD/arm64, and run under qemu-user.
#
# Each architecture reads what the other has written: through mounts, S3, the command line and backups, from the data
# directory of a killed node, and from erasure-coded shards. qemu-user has the page size and the memory ordering of
# the host, and does not translate the open flags inside FUSE requests, so those remain untested.
#
# Run it alone. With less than a tenth of a core, the emulated node misses the default timeouts.
: "${BUILD:?BUILD must name the build directory}"
here=$(realpath "$(dirname "$0")")
cross=$(realpath "$BUILD")/arm64
if [ -z "${TOYSTORE_IN_NAMESPACE:-}" ]; then # the namespaces have no route to the Debian mirror
    top=$(realpath "$here/../../..")
    # shellcheck source=/dev/null
    . "$top/fs/setup.sh"
    # shellcheck source=tests/system/lib/arm64_build.sh
    . "$here/../lib/arm64_build.sh"
    [ "$(uname -m)" = x86_64 ] || { echo "SKIP: the host is not an x86-64 machine" >&2 && exit 77; }
    for tool in clang-22 aarch64-linux-gnu-ld qemu-aarch64 apt-get; do
        command -v $tool >/dev/null || { echo "SKIP: $tool is not installed" >&2 && exit 77; }
    done
    arm64_fetch_libraries "$cross" || { echo "SKIP: the mirror does not provide the arm64 libraries" >&2 && exit 77; }
    arm64_build_programs "$cross"
fi
# shellcheck disable=SC2034 # lib.sh reads it
real_clock=1 # arm64 programs cannot preload the amd64 library that shifts the clock
# shellcheck source=tests/system/s3/lib.sh
. "$here/../s3/lib.sh"

secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
options=(--secret-file "$secret_file" "${production_probes[@]}")
declare -A other=([amd64]=arm64 [arm64]=amd64)

# amd64 COMMAND..., arm64 COMMAND...: run a command or function with the programs of that architecture.
amd64() { "$@"; }
arm64() {
    local PATH=$cross/bin:$PATH
    "$@"
}

step() { echo "at $SECONDS s: $*"; }
run_node() { start_s3_node "$1" "${options[@]}" --handoff-interval 1000 --partitions 128; }
run_mount() { start_mount "$1" --seed "$(host "$2")" "${options[@]}" -o acl; } # NAME NODE
unmount() {
    umount "$work/$1" && wait "${pid_of[$1]}" || fail "mount $1 does not end cleanly"
    unset "pid_of[$1]"
}
is_emulated() { [[ $(readlink "/proc/${pid_of[$1]}/exe") == */qemu-aarch64* ]]; }
expect_well() { # NODE MEMBERS
    local said
    wait_for 120 settled "$1" "$2" || die "node $1 is not in a layout of $2"
    said=$(ts "$1" status --wait 120 2>&1 >/dev/null) && [[ $said == *"all is well"* ]] || die "status: $said"
}

# mixed_tree.py adds small and sparse files, links, extended attributes and ACLs.
make_tree() { # DIRECTORY
    local name
    python3 "$system_tests/lib/mixed_tree.py" make "$1" 120 >/dev/null
    mkdir "$1/names"
    for name in a z '~' $'\x7f' $'\x80' $'\xff' $'a\xff' ab é 日本 😀; do
        echo "$name" >"$1/names/$name"
        setfattr -n "user.$name" -v 0x00807fff "$1/names"
    done
    python3 -c 'import random, sys; sys.stdout.buffer.write(random.Random(1).randbytes(9_000_001))' >"$1/random"
    seq 1000000 >"$1/compressible"
    echo "beyond 32 bits" >"$1/future" && touch -d '2200-01-01 00:00:00.123456789' "$1/future"
    echo "negative" >"$1/past" && touch -d 1960-01-01 "$1/past"
}
expect_tree() { # DIRECTORY
    python3 "$system_tests/lib/manifest.py" "$1" "$work/manifest" || fail "$1 differs from the original"
    python3 "$system_tests/lib/mixed_tree.py" holes "$1" | diff "$work/holes" - || fail "$1 has other holes"
}
expect_progress() { # each verifying writer writes 15 more files
    local directory count
    for directory in "$work"/{amd64/writer-amd64,arm64/writer-arm64}; do
        count=$(ls "$directory" 2>/dev/null | wc -l)
        wait_for 120 test -e "$directory/$((count + 15))" || die "$directory does not grow"
    done
}
# Prints a checksum of each file of the verifying writers.
written_files() { (cd "$work/$1" && find writer-* -type f -exec md5sum {} + | sort); } # MOUNT

make_tree "$work/tree"
python3 "$system_tests/lib/manifest.py" "$work/tree" >"$work/manifest"
python3 "$system_tests/lib/mixed_tree.py" holes "$work/tree" >"$work/holes"

step "node 1 is arm64, and nodes 2 and 3 are amd64"
arm64 run_node 1
wait_for 60 settled 1 1 || die "node 1 does not come up"
run_node 2
run_node 3
expect_well 1 3
amd64 run_mount amd64 1
arm64 run_mount arm64 1
is_emulated 1 && is_emulated arm64 && ! is_emulated 2 || die "the wrong programs are running"

step "each mount reads the tree that the other has written"
for arch in amd64 arm64; do
    cp -a "$work/tree" "$work/$arch/by-$arch" && sync "$work/$arch/by-$arch" || fail "the $arch mount cannot write"
    expect_tree "$work/${other[$arch]}/by-$arch"
done

step "names are listed in the same order"
for arch in amd64 arm64; do
    { ls -U "$work/$arch/by-arm64/names" && $arch ts 1 ls by-arm64/names; } >"$work/names-$arch" || fail "ls on $arch"
done
cmp "$work"/names-{amd64,arm64} || fail "the listings differ"

step "S3: node 1 verifies checksums, and node 2 returns them"
use_new_key admin
ln -s amd64 "$work/m" # the mount of checksums.py
WORK=$work python3 "$here/../s3/object/checksums.py" test_every_algorithm_is_stored test_parts_and_their_copies ||
    fail "the checksums of S3"
s3 1 GET /by-amd64/random | cmp - "$work/tree/random" || fail "S3 returns other contents"
list_keys() { s3 "$1" GET '/by-amd64?list-type=2&prefix=names/&encoding-type=url'; }
keys=$(list_keys 1) && [[ $keys == *%C3%A9* && $keys == "$(list_keys 2)" ]] || fail "S3 lists other keys: $keys"

step "each command line restores the other's backup of a snapshot"
arm64 ts 1 snapshot both || fail "snapshot: status $?"
for arch in amd64 arm64; do
    $arch ts 1 backup --at both "$work/$arch.tar" "by-$arch" &&
        ${other[$arch]} ts 1 restore "$work/$arch.tar" "restored-$arch" || fail "the backup of $arch: status $?"
    expect_tree "$work/amd64/restored-$arch"
done
arm64 ts 1 rm -r by-amd64 || fail "rm: status $?" # from now on, only the snapshot has this tree

step "verifying writers, and then without node 2, so that every quorum needs the arm64 node"
for arch in amd64 arm64; do
    python3 "$system_tests/lib/verifying_writer.py" "$work/$arch/writer-$arch" "$work/stop" \
        >"$work/$arch-writer.log" 2>&1 &
    pid_of[writer-$arch]=$!
done
expect_progress
expect_well 1 3
! grep "is dead$" "$work"/*.log || fail "a slow member was declared dead"
kill_node 2
expect_progress
touch "$work/stop"
for arch in amd64 arm64; do
    wait "${pid_of[writer-$arch]}" || fail "the writer on $arch has failed"
    unset "pid_of[writer-$arch]"
    echo "writer on $arch: $(cat "$work/$arch-writer.log")"
done
expect_tree "$work/amd64/.toystore/at/both/by-amd64"
written_files amd64 >"$work/written"
unmount amd64
unmount arm64
kill_node 1
kill_node 3

# serves_alone ARCHITECTURE NODE LOST LOST: the node recovers from the loss of both others, and must have all data.
serves_alone() {
    local tree
    $1 run_node "$2"
    wait_for 60 ts "$2" remove "n$3" --force --accept-loss --no-wait &&
        ts "$2" remove "n$4" --force --accept-loss || die "node $2 does not recover the quorum"
    run_mount alone "$2"
    for tree in by-arm64 .toystore/at/both/by-amd64 restored-{amd64,arm64}; do
        expect_tree "$work/alone/$tree"
    done
    written_files alone | cmp - "$work/written" || fail "node $2 lacks files of the writers"
    unmount alone
    ts "$2" check || fail "check at node $2: status $?"
}
step "arm64 opens the data directory of the killed amd64 node"
serves_alone arm64 3 1 2
stop_node 3 || fail "node 3 does not stop cleanly"
rm -r "$work"/d{2,3}
step "amd64 opens the data directory of the killed arm64 node"
serves_alone amd64 1 2 3
acknowledge_losses 1 # a forced removal always reports a possible loss

step "erasure coding, with the new arm64 node 4 and three amd64 nodes"
arm64 run_node 4
run_node 5
run_node 6
expect_well 1 4
ts 1 config stripe 2 && expect_well 1 4 || die "config stripe: status $?"
declare -A node_of=([amd64]=1 [arm64]=4)
# Shards take twice the size of the file. A writer that misses a node falls back to three copies.
put_coded() { # NODE DIRECTORY
    ts "$1" put "$2/file" <"$work/tree/random" &&
        (($(ts 1 du --physical --json "$2" | json_number physical_bytes) < 19000000))
}
for arch in amd64 arm64; do
    ts 1 put "coded-$arch/file" "" && ts 1 class "coded-$arch" coded || fail "class: status $?"
    wait_for 60 $arch put_coded "${node_of[$arch]}" "coded-$arch" || fail "$arch does not write shards"
done
expect_well 1 4
for arch in amd64 arm64; do
    $arch ts "${node_of[$arch]}" get "coded-${other[$arch]}/file" | cmp - "$work/tree/random" ||
        fail "$arch cannot decode the shards of ${other[$arch]}"
done

step "the arm64 command line checks the cluster"
said=$(arm64 ts 4 repair 2>&1) && grep "^n4: .* 0 damaged, 0 mended" <<<"$said" || fail "repair: $said"
arm64 ts 4 check || fail "check: status $?"
arm64 expect_well 4 4
step "done"
