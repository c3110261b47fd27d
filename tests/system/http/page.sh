#!/usr/bin/env bash
# The status page and the file browser in a real browser, opened by an address that has the password.
# This script builds the cluster, and page.py has the checks. Skipped where there is no Chromium.
for name in chromium chromium-browser google-chrome; do
    chromium=$(command -v $name) && break
done
[ -n "$chromium" ] || { echo "SKIP: Chromium is not installed" && exit 77; }
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

image='<img src=x onerror=alert(1)>'
script="</table><script>document.title='broken'</script>"
bold='"><b id=evil>&lt;'
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
password=$(toystore --secret-file "$secret_file" secret --http) || die "there is no password"
start_node 1 --name "$image" --zone "$bold" --secret-file "$secret_file" --http 8001
wait_for 20 settled 1 1 || die "node 1 does not come up"
mkdir "$work/hdd"
mount -t tmpfs -o size=340M hdd "$work/hdd" || die "no disk"
second=(--name "$script" --zone "'><svg onload=alert(2)>" --secret-file "$secret_file" --disk "$work/hdd")
start_node 2 "${second[@]}"
start_node 3 --name 'a plain one' --secret-file "$secret_file"
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
ts 1 config retention none >/dev/null || die "automatic snapshots stay on"

mkdir -p "$work"/tree/{docs/subdirectory,many}
(cd "$work/tree/many" && seq 1100 | xargs touch)
touch "$work/tree/docs/$(printf '<img src=x>\377')" "$work/tree/docs/$(printf 'long%.0s' {1..40})"
head -c 2000000 /dev/urandom >"$work/tree/docs/photo.jpg"
printf gone >"$work/tree/docs/deleted #1"
tar -C "$work/tree" -cf - . | ts 1 restore - >/dev/null || die "no files"
ts 1 put docs/report.txt one && ts 1 snapshot '<b id=evil>' >/dev/null &&
    ts 1 put docs/report.txt second && ts 1 snapshot before-upgrade >/dev/null &&
    ts 1 put docs/report.txt third && ts 1 rm 'docs/deleted #1' || die "no versions"
ts 1 backup "$work/backup.tar" >/dev/null || die "no backup"
start_node 9 --seed "$(host 9)"
wait_for 20 toystore --node "$(host 9)" status || die "the other cluster does not come up"
ts 1 mirror docs --state "$work/mirror" -- toystore --node "$(host 9)" receive docs >/dev/null || die "no mirror"
wait_for 30 ts 1 status --wait 5 || die "not all is well"

PYTHONDONTWRITEBYTECODE=1 python3 "$(dirname "$0")/page.py" "$chromium" "$work" \
    "http://toystore:$password@127.0.0.1:8001/" "${pid_of[1]}" "${pid_of[2]}" || die "the page fails a check"

wait "${pid_of[1]}" "${pid_of[2]}" 2>/dev/null # page.py has killed them
start_node 1 --name "$image" --zone "$bold" --secret-file "$secret_file"
start_node 2 "${second[@]}"
stop_node 9 || fail "the node of the mirror ends with $?"
rm -r "$work/d9" # its cluster has no secret, and none of its processes was killed
note_kill
