#!/usr/bin/env bash
# class --rewrite is interrupted again and again, in a directory with hard links, clones, a full quota and
# a snapshot. No file changes, and the last run converts the rest. Only SIGKILL leaves chunks behind.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"
note_kill
start_cluster 4 "${options[@]}"
says 0 "2+2" config stripe 2
wait_for 120 settled 1 4 || die "the stripe does not settle"
start_mount m --seed "$(host 1)" --probe-interval 500
m=$work/m
mkdir "$m"/{old,outside}
random_file data $((3 * MIB))
for name in a b c d; do cp "$work/data" "$m/old/$name"; done
ln "$m/old/a" "$m/old/link"
ln "$m/old/b" "$m/outside/link"
cp "$m/old/c" "$m/outside/clone"
sync "$m"/old/* "$m"/outside/*
says 0 "" quota old 10M
says 0 "" snapshot before
says 0 "" class old coded
describe() { (cd "$m" && stat -c '%n %i %h %s %y %z' old/* outside/*) && toystore du old; }
before=$(describe)
exec 3<"$m/old/d"

# convert SIGNAL DIR: signals the command later and later, until a run ends by itself.
convert() {
    local ms signals=0
    for ((ms = 5; ms < 2000; ms += ms / 2)); do
        timeout --foreground -s "$1" "$((ms / 1000)).$(printf %03d $((ms % 1000)))" \
            toystore --node "$(host 1)" class "$2" --rewrite >/dev/null 2>&1 && break
        signals=$((signals + 1))
        holds data "$2"/{a,b,c,d}
    done
    ((signals > 0)) || fail "no run got SIG$1"
    wait_for 60 toystore class "$2" --rewrite || fail "the conversion does not finish"
}

convert TERM old
costs old 199 202
says 0 "converted 0 bytes" class old --rewrite
holds data old/{a,b,c,d,link} outside/{link,clone}
cmp - "$work/data" <&3 || fail "a file that was open has other contents"
exec 3<&-
[ "$(describe)" = "$before" ] || fail "the files have changed: $before -> $(describe)"
for name in old/{a,d} outside/clone; do
    toystore get --at before "$name" | cmp - "$work/data" || fail "the snapshot has lost $name"
done

echo "the copies go with the snapshot"
says 0 "" snapshot --release before
keep_no_snapshots "$(host 1)"
rm -r "$m/outside"
wait_for 120 bodies_at_most 25 || fail "12 MiB as 2+2 take $(bodies_mib) MiB"

echo "SIGKILL loses nothing"
says 0 "" class old copies
convert KILL old
costs old 299 301
holds data old/{a,b,c,d,link}
