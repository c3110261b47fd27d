#!/usr/bin/env bash
# The versions of a file by HTTP: distinct contents only, their downloads, and who may read them.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
login=toystore:$(toystore --secret-file "$secret_file" secret --http)
echo 0 >"$work/clock"
for i in 1 2 3; do
    within[$i]="env LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_CLOCK=$work/clock ASAN_OPTIONS=verify_asan_link_order=0"
done
start_cluster 2 --secret-file "$secret_file"
start_node 3 --secret-file "$secret_file" --http 8001
wait_for 30 ts 3 status --wait 5 || die "the cluster is not healthy"
wait_for 30 settled 3 3 || die "node 3 is not in the layout"
ts 1 config retention none >/dev/null || die "automatic snapshots stay on"
start_mount m --seed "$(host 1)" --host "$(host 5)" --secret-file "$secret_file"
url=http://127.0.0.1:8001

expect() { # STATUS CURL-ARGUMENTS...
    local status
    status=$(curl -s -u "$login" -o "$work/body" -w '%{http_code}' "${@:2}")
    [ "$status" = "$1" ] || fail "${*:2}: $status, not $1: $(head -c 200 "$work/body")"
}
# Prints the query that downloads each version of the path, newest first.
queries() {
    curl -sf -u "$login" "$url/$1?versions" | python3 -c 'import json, sys
for version in json.load(sys.stdin)["versions"]:
    print("?snapshot=%d" % version["snapshot"] if "snapshot" in version else "?")'
}
has_versions() { # PATH FILE...: the versions have the contents of these files
    local path=$1 found query
    shift
    mapfile -t found < <(queries "$path")
    [ ${#found[@]} = $# ] || fail "$path has ${#found[@]} versions, not $#"
    for query in "${found[@]:0:$#}"; do
        curl -sf -u "$login" "$url/$path$query" | cmp -s - "$work/$1" || fail "$path$query is not $1"
        shift
    done
}
snapshot() { ts 1 snapshot "$1" >/dev/null || die "no snapshot $1"; }

cd "$work" || die "no directory"
echo one >one
echo two >two
echo three >three
head -c 3000000 /dev/urandom >large1
odd=$(printf '<b>\377"?#%%') odd_url=%3Cb%3E%FF%22%3F%23%25
mkdir -p m/pub/was_directory m/private
for name in pub/small pub/deleted "pub/$odd" private/key; do cp one "m/$name"; done
cp large1 m/pub/large
ln -s ../private/key m/pub/link
ln -s ../private m/pub/through
touch -d @1000000000 m/pub/small m/pub/large
snapshot first
# New contents with the old size and time are another version.
cp two m/pub/small
cp two "m/pub/$odd"
printf patch | dd of=m/pub/large bs=1 seek=70000 conv=notrunc status=none
touch -d @1000000000 m/pub/small m/pub/large
cp m/pub/large large2
rm -r m/pub/{deleted,link,through,was_directory}
snapshot second
# New attributes and names are not.
chmod 600 m/pub/small m/pub/large
ln m/pub/large m/pub/other_name
snapshot third
cp three m/pub/small

has_versions pub/small three two one
has_versions pub/large large2 large1
has_versions pub/deleted one
has_versions "pub/$odd_url" two one
first=$(queries pub/deleted)
expect 200 "$url/pub/small?versions"
grep -q '"size": 4, "mtime_ms": 1000000000000' body || fail "size and time: $(cat body)"
expect 200 -H 'Accept: text/html' "$url/pub/$odd_url?versions"
grep -qF '<bdi>&#60;b&#62;[0xFF]&#34;?#%</bdi>' body || fail "the name is not escaped"
grep -qF "href=\"./$odd_url$first\"" body || fail "the page has no link to the first version"
expect 206 -r 1-2 "$url/pub/small$first"
[ "$(cat body)" = ne ] || fail "a range of an earlier version: $(cat body)"
expect 404 "$url/pub/never?versions"
expect 404 "$url/pub/other_name$first"
expect 409 "$url/pub/was_directory$first"
expect 410 "$url/pub/small?snapshot=1"
for query in snapshot snapshot= snapshot=0 snapshot=first; do expect 400 "$url/pub/small?$query"; done
expect 400 "$url/pub/$first"
expect 400 -X DELETE "$url/pub/small$first"
expect 400 -X DELETE "$url/pub/small?versions"
expect 400 -T large1 "$url/pub/small$first"
cmp -s three m/pub/small || fail "a request for a snapshot changed the file"

# A password for one directory reaches the same paths as in the present.
admin=$login
login=$(toystore --secret-file "$secret_file" secret --http --below pub --read-only)
has_versions pub/small three two one
expect 403 "$url/private/key?versions"
expect 403 "$url/private/key$first"
expect 409 "$url/pub/link$first"
expect 409 "$url/pub/through/key$first"
expect 404 "$url/pub/through/key?versions"
login=toystore:wrong
expect 401 "$url/pub/small?versions"
expect 401 "$url/pub/small$first"
login=$admin

ts 1 snapshot --release first >/dev/null || fail "the snapshot is not released"
head_status() { curl -sI -u "$login" -o /dev/null -w '%{http_code}' "$1"; }
is_gone() { [ "$(head_status "$1")" = 410 ]; }
wait_for 20 is_gone "$url/pub/small$first" || fail "a released snapshot is still served"
has_versions pub/small three two

# A download keeps its automatic snapshot, until the client disconnects.
truncate -s 10G m/pub/sparse
next_minute() { echo $(($(<clock) + 59 - (EPOCHSECONDS + $(<clock)) % 60)) >clock.new && mv clock.new clock; }
automatic_snapshots() { ts 3 history --json | grep -o '"names": \[\]' | wc -l; }
has_automatic() { test "$(automatic_snapshots)" "$@"; }
newest_answers() { # STATUS: of the file in the newest snapshot
    local newest
    newest=$(ts 3 history --json | grep -o '"us": [0-9]*' | tail -n 1)
    [ "$(head_status "$url/pub/sparse?snapshot=${newest#* }")" = "$1" ]
}
pass_minutes_until() { # COMMAND...
    local tries
    for ((tries = 0; tries < 30; tries++)); do
        next_minute
        wait_for 3 "$@" >/dev/null && return
    done
    die "never came true: $*; the number of automatic snapshots is $(automatic_snapshots)"
}
ts 1 config retention default >/dev/null || die "no automatic snapshots"
pass_minutes_until newest_answers 200 # the first minute that is listed may precede the file
rm m/pub/sparse
held=$url/pub/sparse$(queries pub/sparse)
curl -sf -u "$login" --limit-rate 100k -o sparse "$held" &
download=$!
wait_for 20 test -s sparse || die "the download does not begin"
pass_minutes_until newest_answers 404
ts 1 config retention none >/dev/null || die "automatic snapshots stay on"
pass_minutes_until has_automatic -le 1
expect 200 -I "$held"
kill $download
pass_minutes_until has_automatic -eq 0

# Without a quorum, the list is refused and not shortened.
stop_node 1
stop_node 2
status=$(curl -s -u "$login" -o body -w '%{http_code}' "$url/pub/small?versions")
[[ $status == 50[34] ]] || fail "without a quorum: $status $(cat body)"
