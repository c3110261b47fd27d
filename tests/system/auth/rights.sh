#!/usr/bin/env bash
# Passwords and certificates for one directory, or for reading alone: they open that, and nothing else.
. "$(dirname "$0")/../lib.sh"
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
start_node 1 --secret-file "$secret_file" --http 8001
wait_for 20 settled 1 1 || die "node 1 does not come up"
for key in photos/2019/one photos/two photos2/one other/one "with:colon/one"; do ts 1 put "$key" "$key" || fail "put $key"; done

secret() { toystore --secret-file "$secret_file" secret "$@"; }
reads=$(secret --http --below /photos/ --read-only) || fail "no password for reading"
writes=$(secret --http --below photos) || fail "no password for writing"
secret --read-only 2>&1 | grep -q "add --client DIR or --http" || fail "a limit of nothing is not explained"
looks=$(secret --http --read-only) || fail "no password for reading everything"
colon=$(secret --http --below with:colon) || fail "no password for a name with a colon"
[[ $reads == r/photos:* && $writes == w/photos:* && $looks == r/:* && $colon == w/with%3Acolon:* ]] ||
    fail "the names are: $reads $writes $looks $colon"

url=http://127.0.0.1:8001
http() { curl -s --path-as-is -o "$work/body" -w '%{http_code}' -u "$@"; }
answer() { # STATUS USER:PASSWORD CURL'S WORDS
    local wanted=$1 status
    shift
    status=$(http "$@")
    [ "$status" = "$wanted" ] || fail "$* is answered with $status instead of $wanted: $(head -c 200 "$work/body")"
}
for user in "$reads" "$writes" "$looks"; do
    answer 200 "$user" "$url/photos/2019/one"
    [ "$(cat "$work/body")" = photos/2019/one ] || fail "photos/2019/one is $(cat "$work/body")"
    answer 200 "$user" "$url/photos/"
    answer 200 "$user" "$url/photos/?tar"
    answer 200 "$user" "$url/.toystore/tree/photos/two"
    for path in .toystore/status .toystore/metrics .toystore/health .toystore/ring; do answer 403 "$user" "$url/$path"; done
done
for user in "$reads" "$writes"; do
    for path in other/one photos2/one "" photos/../other/one photos/%2e%2e/other/one .toystore/tree/other/one \
        .toystore/tree/ photos%2f..%2fother/one "?tar"; do
        answer 403 "$user" "$url/$path"
    done
    answer 403 "$user" -T /etc/hostname "$url/other/two"
    answer 403 "$user" -d key=other/two -d value=x "$url/"
    answer 403 "$user" -X DELETE "$url/photos"
done
answer 200 "$looks" "$url/other/one"
for user in "$reads" "$looks"; do
    answer 403 "$user" -T /etc/hostname "$url/photos/three"
    answer 403 "$user" -X DELETE "$url/photos/two"
done
answer 201 "$writes" -T /etc/hostname "$url/photos/three"
head -c 3000000 /dev/zero >"$work/large"
answer 201 "$writes" -T "$work/large" "$url/photos/large"
answer 403 "$writes" -T "$work/large" "$url/other/large"
answer 204 "$writes" -X DELETE "$url/photos/three"
answer 200 "$colon" "$url/with:colon/one"
answer 401 "w/photos:${reads#*:}" "$url/photos/two" # the password is that of its name alone
answer 401 "w/other:${writes#*:}" "$url/other/one"
[ "$(ts 1 get other/one)" = other/one ] || fail "something has changed elsewhere"

# The same at the door of MessagePack-RPC.
call() { # DIR METHOD WORDS...
    python3 "$(dirname "$0")/secret_client.py" call "$(host 1)" "$@" 2>&1
}
secret --client "$work/reads" --below photos --read-only >/dev/null || fail "no certificate for reading"
secret --client "$work/writes" --below photos >/dev/null || fail "no certificate for writing"
not_for_that="certificate does not permit this request"
for client in reads writes; do
    [[ $(call "$work/$client" CoordinateGet photos/two) == *photos/two* ]] || fail "$client: get photos/two"
    [[ $(call "$work/$client" CoordinateList photos) == *2019* ]] || fail "$client: list photos"
    for words in "CoordinateGet other/one" "CoordinateGet photos/../other/one" "CoordinateList other" \
        "CoordinatePut other/one x" "CoordinateGet .toystore/config/history" "CoordinateDelete other/one"; do
        # shellcheck disable=SC2086
        [[ $(call "$work/$client" $words) == *"$not_for_that"* ]] || fail "$client: $words: $(call "$work/$client" $words)"
    done
    [[ $(call "$work/$client" Report status) == *"permits only the Coordinate methods"* ]] || fail "$client: Report"
    [[ $(call "$work/$client" Drain "$work/d1") == *"permits only Report and"* ]] || fail "$client: Drain"
done
[[ $(call "$work/reads" CoordinatePut photos/four x) == *"$not_for_that"* ]] || fail "who reads writes"
call "$work/writes" CoordinatePut photos/four four >/dev/null
[ "$(ts 1 get photos/four)" = four ] || fail "who may write does not"

# What cannot be given, is not.
for words in "--http --below /" "--http --below .toystore/files" "--http --below a/../b" "--below photos" "--read-only"; do
    # shellcheck disable=SC2086
    secret $words >"$work/out" 2>&1
    [ $? = 2 ] || fail "secret $words: $(cat "$work/out")"
done
exit 0
