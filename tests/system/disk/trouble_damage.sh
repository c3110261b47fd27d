#!/usr/bin/env bash
# A node alone has a damaged copy of a file, a small one and one in many parts: status, health and
# repair name the files and what to type, each time they are asked, also after a restart; that cures
# it. Of three nodes the damaged copy is mended from the others.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/bodies.sh"
url=http://127.0.0.1:8001/.toystore
start_node 1 --http 8001 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
keep_no_snapshots "$(host 1)" # each new node would report the loss again
start_mount m --seed "$(host 1)"
head -c 5000000 /dev/urandom >"$work/value"
mkdir "$work/m/dir"
cp "$work/value" "$work/m/dir/in parts" || die "cp"
sync "$work/m/dir/in parts"
files() { bodies "$work/d$1"; }
mapfile -t before < <(files 1)
[ "${#before[@]}" -ge 3 ] || die "the file is not in parts: ${before[*]}"
ts 1 put whole <<<"whole"
ts 1 put one <"$work/value" || die "put"
wait_for 30 ts 1 status || fail "not all is well before the damage"
damage_body "${before[1]}"
damage_body "$(files 1 | sed -n "$((${#before[@]} + 1))p")"

says() { # FILE WORDS...
    ts 1 "${@:2}" >"$work/out" 2>"$work/err"
    [ $? = 1 ] && grep -q "^toystore: n1 has the only copy of .*$1.*corrupt; .*toystore rm" "$work/err"
}
repairs_none() {
    says "dir/in parts" repair || fail "repair does not name the parted file: $(cat "$work/out" "$work/err")"
    says one repair || fail "repair does not name the other file: $(cat "$work/err")"
    grep -q "2 damaged, 0 mended" "$work/out" || fail "repair counts wrong: $(cat "$work/out")"
    says one status || fail "status does not say it: $(cat "$work/err")"
}
repairs_none
for name in "dir/in parts" one; do
    wait_for 20 lists_loss 1 "^    $name\$" || fail "the loss of $name is not recorded"
done
curl -sf $url/health | grep -q "n1 has the only copy of .*corrupt" || fail "health does not say it"
wait_for 10 grep -q "warning: n1 has the only copy of" "$work/n1.log" || fail "the log has no warning"
stop_node 1
start_node 1 --http 8001
wait_for 20 says one status || fail "after a restart nobody knows it: $(cat "$work/err")"
repairs_none
acknowledge_losses 1
wait_for 20 ts 1 status || fail "the acknowledged loss does not end: $(ts 1 status 2>&1)"
stop_node 1
start_node 1 --http 8001
wait_for 20 ts 1 status || fail "after a restart, status says: $(ts 1 status 2>&1)"
ts 1 repair >/dev/null 2>&1 && fail "repair finds nothing lost"
ts 1 losses || fail "the restart reports an acknowledged loss again"

wait_for 20 rm "$work/m/dir/in parts" || fail "a damaged file cannot be removed"
ts 1 rm one || fail "rm: status $?"
wait_for 30 ts 1 status || fail "not all is well without the damaged files"
ts 1 repair || fail "repair: status $?"
[ "$(ts 1 get whole)" = whole ] || fail "another file"

start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
ts 1 put one <"$work/value" || die "put to three"
whole() { [ "$(files 3 | wc -l)" -ge 1 ]; }
wait_for 10 whole || die "node 3 has no copy"
body=$(files 3 | head -n 1)
postpone_scrub 1
damage_body "$body"
ts 1 repair >"$work/out" 2>"$work/err" || fail "repair does not wait for what is mended: $(cat "$work/out" "$work/err")"
grep -q "^n3: .* 1 damaged, 1 mended" "$work/out" || fail "repair tells no mending: $(cat "$work/out")"
wait_for 30 ts 1 status || fail "not all is well"

# While the other owners are away, the line says that they will mend it. They do.
stop_node 1
stop_node 2
damage_body "$(files 3 | tail -n 1)"
ts 3 repair >/dev/null 2>&1 && fail "repair of a damaged copy without the other owners ends well"
mends() { ts 3 status 2>&1 >/dev/null | grep -q "^toystore: n3 has corrupt copies of .*; it repairs them from the other replicas"; }
wait_for 20 mends || fail "status does not say that others will mend it: $(ts 3 status 2>&1 >/dev/null)"
wait_for 10 grep -q "warning: n3 has corrupt copies of" "$work/n3.log" || fail "no warning in the log"
warning_raised 3 copies_mending
start_node 1 --http 8001 --seed "$(host 3)"
start_node 2 --seed "$(host 3)"
warning_ended 3 copies_mending
ts 3 status --wait 60 >/dev/null || fail "they do not mend it: $(ts 3 status 2>&1 >/dev/null)"
