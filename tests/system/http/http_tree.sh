#!/usr/bin/env bash
# Directories by HTTP. For people: pages of entries in which no name can pretend to be another; a tar file of
# all. For programs that copy trees: plain pages below .toystore/tree/, complete, whatever they accept.
. "$(dirname "$0")/../lib.sh"
start_node 1 --http '[::]:8001'
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_mount m --seed "$(host 1)" --host "$(host 5)"
url=http://127.0.0.1:8001
curl -s "http://[::1]:8001/" >/dev/null || fail "[::] does not take IPv6"
curl -s "$url/" >/dev/null || fail "[::] does not take IPv4"

mkdir -p "$work/m/photos/deep/er" "$work/m/photos/empty" "$work/m/many"
cd "$work/m/photos" || die "no directory"
head -c 3000000 /dev/urandom >large
echo small >deep/er/small
: >deep/nothing
ln -s large link
odd=("file10" "file9" "File1" '<img src=x onerror=alert(1)>' "$(printf 'photo\342\200\256gnp.exe')" "100% #1?.txt" "$(printf 'not\377text')")
for name in "${odd[@]}"; do echo "$name" >"$name"; done
(cd ../many && touch $(seq 2500)) || fail "2500 files"
cd / || exit 1

# For people.
curl -sf -D "$work/headers" -H 'Accept: text/html' "$url/photos/" >"$work/page" || fail "no page"
grep -qi "^content-security-policy: default-src 'none'.*script-src 'sha256-" "$work/headers" || fail "a page with any script"
places() { grep -n "<bdi>$1<" "$work/page" | cut_line; }
cut_line() { sed 's/:.*//'; }
[ "$(places File1)" -lt "$(places file9)" ] && [ "$(places file9)" -lt "$(places file10)" ] || fail "not by name"
grep -qF 'photo[U+202E]gnp.exe' "$work/page" && ! grep -q "$(printf '\342\200\256')" "$work/page" || fail "a name turns the text"
grep -qF '<img src' "$work/page" && fail "a name is markup"
grep -qF 'href="./not%FFtext"' "$work/page" || fail "a name that is no text cannot be reached"
grep -q 'title="3000000 bytes">3.0 MB' "$work/page" || fail "the size of a file: $(grep large "$work/page")"
grep -qF '<bdi>not[0xFF]text<' "$work/page" || fail "a byte that is no text is not shown"
grep -q 'rel="next"' "$work/page" && fail "a small directory has several pages"
# Follows the links from page to page. Prints the size of each, and collects the names.
walk_pages() {
    local query=$1
    : >"$work/names"
    while [ -n "$query" ]; do
        curl -sf -H 'Accept: text/html' "$url/many/$query" >"$work/page" || fail "no page $query"
        sed -n 's/^<tr><td>[^>]*><bdi>\([0-9]*\)<.*/\1/p' "$work/page" | tee -a "$work/names" | wc -l
        query=$(sed -n '/rel="next"/{s/.*href="\([^"]*\)" rel="next".*/\1/; s/&amp;/\&/g; p; q}' "$work/page")
    done | xargs
}
[ "$(walk_pages '?list')" = "1000 1000 500" ] || fail "the pages do not have 1000 entries"
sort -n "$work/names" | cmp -s - <(seq 2500) || fail "the pages do not have each entry once"
[ "$(walk_pages '?find=1')" = "1000 $(($(seq 2500 | grep -c 1) - 1000))" ] || fail "the pages of a search"
sort -n "$work/names" | cmp -s - <(seq 2500 | grep 1) || fail "a search does not find each match once"
curl -sf -H 'Accept: text/html' "$url/many/?find=%22%3E%3Cb%3E" | grep -qF '"><b>' && fail "a search is markup"
curl -sf -H 'Accept: text/html' "$url/photos/empty/" | grep -q '</table>' || fail "an empty directory has no page"
[ "$(curl -s -o /dev/null -w '%{http_code}' -H 'Accept: text/html' "$url/none/")" = 404 ] || fail "a directory that is not there has a page"
curl -sf "$url/many/" | python3 -c 'import json, sys; page = json.load(sys.stdin); assert len(page["entries"]) == 1000 and page["next"]' ||
    fail "programs get another answer than they did"

# As a tar file.
mkdir "$work/tar"
curl -sf "$url/photos/?tar" | tar -C "$work/tar" -xf - || fail "no tar file"
diff -r --no-dereference "$work/tar" "$work/m/photos" >"$work/differs" || fail "the tar file differs: $(head -n 5 "$work/differs")"
curl -sf "$url/photos/empty/?tar" | tar -t >"$work/names" && [ ! -s "$work/names" ] || fail "the tar file of an empty directory"
[ "$(curl -s -o /dev/null -w '%{http_code}' "$url/none/?tar")" = 404 ] || fail "a tar file of nothing"
# download_during COMMAND...: runs the command while the first file of "brief" is being sent.
download_during() {
    rm -rf "$work/m/brief" && mkdir -p "$work/m/brief/later" && touch "$work/m/brief/later/"{1..9}
    head -c 40M /dev/zero >"$work/m/brief/first"
    curl -sf "$url/brief/?tar" | { head -c 1M && "$@" >&2 && cat; } >"$work/brief.tar"
    return "${PIPESTATUS[0]}"
}
download_during ts 1 rm -r brief && fail "the tar file of a tree in the trash looks complete"
download_during rm -r "$work/m/brief" && fail "the tar file of a removed tree looks complete"
download_during mv "$work/m/brief" "$work/m/renamed" || fail "no tar file of a renamed tree"
[ "$(tar -tf "$work/brief.tar" | wc -l)" = 11 ] || fail "the tar file of a renamed tree is incomplete"
rm -r "$work/m/renamed"

# For programs: as they do it, by every link of a page, and no other.
cat >"$work/copy.py" <<'END'
import os, re, sys, urllib.parse, urllib.request
def copy(url, to):
    os.makedirs(to)
    page = urllib.request.urlopen(url).read().decode("utf-8", "surrogateescape")
    for link in re.findall(r'href="([^"]*)"', page):
        target = urllib.parse.urljoin(url, link)
        assert target.startswith(url) and len(target) > len(url), target
        name = urllib.parse.unquote_to_bytes(link)
        if link.endswith("/"):
            copy(target, os.path.join(to, name[:-1]))
        else:
            with open(os.path.join(to, name), "wb") as file:
                file.write(urllib.request.urlopen(target).read())
copy(sys.argv[1], os.fsencode(sys.argv[2]))
END
python3 "$work/copy.py" "$url/.toystore/tree/" "$work/copy" || fail "the tree cannot be copied"
rm "$work/m/photos/link"
diff -r "$work/copy" "$work/m" >"$work/differs" || fail "the copy differs: $(head -n 5 "$work/differs")"
[ "$(curl -s -o /dev/null -w '%{http_code}' -X PUT -d x "$url/.toystore/tree/new")" = 403 ] || fail "the tree can be written"
exit 0
