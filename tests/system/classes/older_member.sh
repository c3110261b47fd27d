#!/usr/bin/env bash
# While an older member is in the cluster, nothing is compressed, coded or shared, and the commands
# say why. Afterwards the same data can be cloned and converted. OLD may name the build directory of
# a release, to use instead of this build limited to protocol version 1.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"
old_node=${OLD:+$OLD/fs/toystored} old_mount=${OLD:+$OLD/fs/mount.toystore}
TOYSTORED=${old_node:-$BUILD/tests/system/toystored_old} start_cluster 1 "${options[@]}"
for i in 2 3 4; do start_node "$i" "${options[@]}"; done
for i in 2 3 4; do wait_for 120 settled "$i" 4 || die "node $i does not join"; done
MOUNT_TOYSTORE=${old_mount:-$BUILD/tests/system/mount_old} start_mount o --seed "$(host 1)" --probe-interval 500
start_mount m --seed "$(host 2)" --probe-interval 500
m=$work/m
mkdir "$m"/{files,copies}
seq 400000 >"$work/lines"
cp "$work/lines" "$m/files/original"
cp "$m/files/original" "$m/copies/first"
toystore --node "$(host 2)" put files/cli <"$work/lines" || fail "put"
for name in files/{original,cli} copies/first; do
    cmp "$work/lines" "$work/o/$name" || fail "the older mount misreads $name"
done
for command in "config stripe 2" "class files --compress off" "class files --snapshots off" \
    "class files --rewrite" "du --physical files"; do
    read -ra words <<<"$command"
    says 3 "too old" --node "$(host 2)" "${words[@]}"
done

echo "after the upgrade"
umount "$work/o"
wait "${pid_of[o]}"
unset "pid_of[o]"
stop_node 1
start_node 1 --seed "$(host 2)" "${options[@]}"
has_frames() { (($(json_number protocol <"$m/.toystore/status") >= 5)) && toystore du --physical files; }
wait_for 180 has_frames || die "the protocol version does not rise"
cp "$m/files/original" "$m/copies/second"
says 0 "2+2" config stripe 2
wait_for 120 settled 1 4 || die "the stripe does not settle"
wait_for 60 toystore class files coded --rewrite || fail "old chunks are not converted"
costs files 1 150
holds lines files/{original,cli} copies/{first,second}
rm -r "$m/files"
holds lines copies/{first,second}
