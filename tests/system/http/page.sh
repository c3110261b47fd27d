#!/usr/bin/env bash
# The page of a node in a real browser, opened by an address that has the password: names and zones
# that are markup stay text, and the page shows what the reports say. Skipped where there is no Chromium.
for name in chromium chromium-browser google-chrome; do
    chromium=$(command -v $name) && break
done
[ -n "$chromium" ] || exit 77
. "$(dirname "$0")/../lib.sh"

image='<img src=x onerror=alert(1)>'
script="</table><script>document.title='broken'</script>"
bold='"><b id=evil>&lt;'
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
password=$(toystore --secret-file "$secret_file" secret --http) || die "there is no password"
start_node 1 --name "$image" --zone "$bold" --secret-file "$secret_file" --http 8001
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_node 2 --name "$script" --zone "'><svg onload=alert(2)>" --secret-file "$secret_file"
start_node 3 --name 'a plain one' --secret-file "$secret_file"
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done
wait_for 30 ts 1 status || die "not all is well"

# What stands in the document after some seconds, its own script and style left out. In the test's
# namespaces everybody is root, and for root Chromium starts only without its sandbox.
look() {
    timeout 60 "$chromium" --headless --no-sandbox --disable-gpu --no-first-run --disable-sync \
        --disable-background-networking --disable-component-update --user-data-dir="$work/browser" \
        --virtual-time-budget=5000 --dump-dom "http://toystore:$password@127.0.0.1:8001/" 2>"$work/browser.log" |
        sed -e '/^<style>/,/^<\/style>/d' -e '/^<script>/,/^<\/script>/d' >"$work/dom"
    [ -s "$work/dom" ] || die "no document"
}
shows() { grep -qF -- "$1" "$work/dom" || fail "the page does not show: $1"; }
hides() { ! grep -qF -- "$1" "$work/dom" || fail "the page has: $1"; }
only_text() {
    shows '&lt;img src=x onerror=alert(1)&gt;<small>127.0.0.2:3001</small>'
    shows "&lt;/table&gt;&lt;script&gt;document.title='broken'&lt;/script&gt;<small>127.0.0.3:3001"
    shows '<td>"&gt;&lt;b id=evil&gt;&amp;lt;</td>'
    shows "<td>'&gt;&lt;svg onload=alert(2)&gt;</td>"
    hides '<img'
    hides '<script'
    hides '<b id'
    hides '<svg onload'
}

look
only_text
shows '<title>All is well - toystore</title>'
shows 'role="status" class="good">All is well</p>'
shows 'href="?list"'
[ "$(grep -o '<tr><th scope="row">' "$work/dom" | wc -l)" = 3 ] || fail "not three members"
[ "$(grep -o 'class="arc pale"' "$work/dom" | wc -l)" = 3 ] || fail "not three arcs"
shows "$work/d1<small>last scrub: never</small></th><td class=\"good\">ok"

# Their names come in sentences, too.
kill_node 2
dead() { ts 1 --json members | grep -q '"dead"'; }
wait_for 30 dead || die "nobody notices that node 2 is dead"
look
only_text
shows "&lt;/table&gt;&lt;script&gt;document.title='broken'&lt;/script&gt; does not answer</p>"
shows '<td class="bad">dead<'

