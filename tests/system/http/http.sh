#!/usr/bin/env bash
# HTTP: files as curl, browsers and the first toystore's clients use them; conditions, parts and large
# bodies; what other sites' pages may not do; the password and the certificate of a cluster with a secret.
. "$(dirname "$0")/../lib.sh"

url=http://127.0.0.1:8001
ask() { # STATUS curl's arguments...: the answer is in $work/answer, its headers in $work/headers
    local wanted=$1 got
    shift
    got=$(curl -sS --max-time 60 -o "$work/answer" -D "$work/headers" -w '%{http_code}' "$@" 2>"$work/curl.err")
    [ "$got" = "$wanted" ] || fail "curl $*: $got, not $wanted: $(head -c 300 "$work/answer")$(cat "$work/curl.err")"
}
says() { grep -aq -- "$1" "$work/answer" || fail "the answer lacks '$1': $(head -c 300 "$work/answer")"; }
header() { sed -n "s/^$1: \(.*\)\r$/\1/Ip" "$work/headers"; }

start_node 1 --http 8001
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_node 2
wait_for 30 settled 1 2 || die "node 2 is not in the layout"
: >"$work/answer"

# Health: that of a node which can read and write.
health_is() { [ "$(curl -s -o /dev/null -w '%{http_code}' "$url/.toystore/health")" = "$1" ]; }
wait_for 10 health_is 200 || fail "two of two are not well"
kill_node 2
wait_for 10 health_is 503 || fail "a node alone of two says that it is well"
start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout"; done

# An address is one server's. But its old connections do not keep it from a restart.
timeout 20 toystored --store memory --host "$(host 5)" --http 8001 2>"$work/out" && fail "two servers have one address"
grep -q -- "--http 8001: Address already in use" "$work/out" || fail "an address that is taken: $(cat "$work/out")"
stop_node 1 || fail "node 1 does not stop"
start_node 1 --http 8001
wait_for 20 curl -sf -o /dev/null "$url/.toystore/health" || die "node 1 does not come back"

# Files.
ask 201 -X PUT --data-binary "hello" "$url/a/b/greeting%20one.txt"
ask 200 "$url/a/b/greeting%20one.txt"
says '^hello$'
[ "$(header Content-Type)" = "text/plain; charset=utf-8" ] || fail "a type of $(header Content-Type)"
[ "$(header Content-Security-Policy)" = sandbox ] || fail "a stored page can act"
[ "$(ts 1 get "a/b/greeting one.txt")" = hello ] || fail "the command line does not see it"
ask 404 "$url/nothing"
ask 307 "$url/a"
ask 200 -L "$url/a"
says '"name": "b", "kind": "directory"'
ask 200 -H "Accept: text/html" "$url/a/b/"
says 'href="./greeting%20one.txt"'
ask 409 -X PUT -d x "$url/a/b"
ask 403 -X PUT -d x "$url/.toystore/files/x"
ask 400 -X PUT -d x "$url/a//b"
head -c 2000000 /dev/zero >"$work/two"
ask 403 -T "$work/two" "$url/.toystore/files/x"
ask 403 -T "$work/two" "$url/%2etoystore/files/x"
ask 400 -T "$work/two" --path-as-is "$url/a/../.toystore/files/x"
ask 413 --data-binary "@$work/two" "$url/"
ask 201 -X PUT -d x "$url/a%20b/c%25d/e"
ask 307 "$url/a%20b/c%25d"
[ "$(header Location)" = "c%25d/" ] || fail "a directory is at $(header Location)"
ask 204 -X DELETE "$url/a/b/greeting%20one.txt"
ask 404 -X DELETE "$url/a/b/greeting%20one.txt"
ask 405 -X PATCH "$url/a"

# A name that is cut off, or not understood, is no other file's.
ask 201 -X PUT -d precious "$url/precious"
for wrong in precious%00.txt precious%zz precious%2 %00; do
    ask 400 -X PUT -d x "$url/$wrong"
    ask 400 -T "$work/two" "$url/$wrong"
    ask 400 "$url/$wrong"
    ask 400 -X DELETE "$url/$wrong"
    ask 400 -d "key=$wrong&value=x" "$url/"
    ask 400 -d "key%00=precious&value=x" "$url/"
    ask 400 "$url/?after=$wrong"
done
ask 400 -d key=precious "$url/"
ask 400 -d "key=precious&value=x&key=y" "$url/"
ask 400 -F key=precious -F value=x -F key=y "$url/"
printf -- '--x\r\nContent-Disposition: form-data; filename="key"\r\n\r\nprecious\r\n--x--' >"$work/unnamed"
ask 400 --data-binary "@$work/unnamed" -H "Content-Type: multipart/form-data; boundary=x" "$url/"
ask 400 -X PUT -d x -H "Content-Range: bytes 3-3/8" "$url/precious"
ask 200 "$url/precious"
says '^precious$'

# What the first toystore's clients send.
ask 200 -d key=users/alice -d "value=hi there" "$url/"
ask 200 "$url/users/alice"
says '^hi there$'
ask 200 -d key=users/alice -d "value=1%2B1=2+%00" "$url/"
ask 200 "$url/users/alice"
cmp -s "$work/answer" <(printf '1+1=2 \0') || fail "a form's value comes back otherwise"
ask 200 -F key=users/alice -F "value=hi there" "$url/"
ask 200 "$url/users/alice"
says '^hi there$'

# Conditions: one winner.
ask 200 -I "$url/users/alice"
tag=$(header ETag)
ask 304 -H "If-None-Match: $tag" "$url/users/alice"
[ -z "$(header Content-Length)$(header Transfer-Encoding)" ] || fail "a 304 says how long the file is: $(cat "$work/headers")"
ask 204 -X PUT -d second -H "If-Match: $tag" "$url/users/alice"
ask 412 -X PUT -d third -H "If-Match: $tag" "$url/users/alice"
ask 412 -X PUT -d third -H "If-None-Match: *" "$url/users/alice"
ask 200 "$url/users/alice"
says '^second$'

# Large ones, whole or not at all; and parts.
head -c 20000000 /dev/urandom >"$work/large"
ask 201 -T "$work/two" -H "If-None-Match: *" "$url/new/large.bin"
ask 412 -T "$work/large" -H "If-None-Match: *" "$url/new/large.bin"
ask 409 -T "$work/large" "$url/new"
ask 201 -T - "$url/large.bin" <"$work/two"
ask 204 -T "$work/large" "$url/large.bin"
tag=$(header ETag)
ask 200 "$url/large.bin"
[ "$(header ETag)" = "$tag" ] || fail "a put of $tag makes $(header ETag)"
cmp -s "$work/answer" "$work/large" || fail "a large file comes back otherwise"
ask 206 -r 999999-1999999 "$url/large.bin"
cmp -s "$work/answer" <(tail -c +1000000 "$work/large" | head -c 1000001) || fail "another part comes"
[ "$(header Content-Range)" = "bytes 999999-1999999/20000000" ] || fail "a range of $(header Content-Range)"
ask 206 -r -10 "$url/large.bin"
cmp -s "$work/answer" <(tail -c 10 "$work/large") || fail "not the last bytes"
ask 416 -r 20000000- "$url/large.bin"
[ "$(header Content-Range)" = "bytes */20000000" ] || fail "416 says $(header Content-Range)"
for ignored in bytes=5 bytes=7-5 lines=1-2 bytes=1-2,5-6; do
    ask 200 -H "Range: $ignored" "$url/large.bin"
    cmp -s "$work/answer" "$work/large" || fail "not the whole file for $ignored"
done
ask 206 -r 0-18446744073709551615 "$url/large.bin"
cmp -s "$work/answer" "$work/large" || fail "not the whole file for the largest range"
ask 200 -r 0-5 -H 'If-Range: "another"' "$url/large.bin"
ask 412 -H 'If-Match: "another"' "$url/large.bin"

# Bodies whose length is said in other ways. One that comes in chunks has no other length.
ask 201 -T - -H "Content-Length: 3" "$url/chunks.bin" <"$work/two"
ask 200 "$url/chunks.bin"
cmp -s "$work/answer" "$work/two" || fail "chunks come back otherwise"
coded=$(curl -s -o /dev/null -w '%{http_code}' -X PUT -d x -H "Transfer-Encoding: gzip" "$url/coded")
[[ $coded = 501 || $coded = 400 ]] || fail "an unknown coding: $coded" # libmicrohttpd 1.0 says 400 by itself
ask 404 "$url/coded"

# What is no regular file is replaced by one, whatever the size.
start_mount m --seed "$(host 1)"
for size in small large; do
    ln -s nowhere "$work/m/$size.link"
    mkfifo "$work/m/$size.fifo"
done
for kind in link fifo; do
    ask 409 "$url/small.$kind"
    ask 204 -X PUT -d x "$url/small.$kind"
    ask 204 -T "$work/two" "$url/large.$kind"
    ask 200 "$url/small.$kind"
    says x
    ask 200 "$url/large.$kind"
    cmp -s "$work/answer" "$work/two" || fail "a large file over a $kind comes back otherwise"
    [ "$(stat -c '%F %a' "$work/m/large.$kind")" = "regular file 644" ] || fail "$(ls -l "$work/m")"
done
umount "$work/m"

# Conditions of large ones: over a large file, over a small one, and when it changes while the body comes.
ask 204 -T "$work/two" -H "If-Match: $tag" "$url/large.bin"
ask 412 -T "$work/large" -H "If-Match: $tag" "$url/large.bin"
ask 400 -T "$work/large" -H "If-Match: elsewhere" "$url/large.bin"
for none in '"elsewhere"' "W/$tag" '"000000000000000000000000-0"'; do
    ask 412 -T "$work/large" -H "If-Match: $none" "$url/large.bin"
    ask 412 -X DELETE -H "If-Match: $none" "$url/large.bin"
done
ask 412 -T "$work/large" -H "If-Match: $tag" "$url/no/such.bin"
ask 201 -X PUT -d small "$url/grows.bin"
tag=$(header ETag)
ask 204 -T "$work/large" -H "If-Match: $tag" "$url/grows.bin"
tag=$(header ETag)
curl -s --limit-rate 8M -T "$work/two" -H "If-Match: $tag" -o /dev/null -w '%{http_code}' "$url/grows.bin" >"$work/slow" &
slow=$!
ask 204 -X PUT -d meanwhile "$url/grows.bin"
wait $slow
[ "$(cat "$work/slow")" = 412 ] || fail "a file that has changed meanwhile is replaced: $(cat "$work/slow")"
ask 200 "$url/grows.bin"
says '^meanwhile$'
ask 204 -T "$work/large" "$url/large.bin"
curl -s --limit-rate 4M --max-time 1 -T "$work/large" "$url/half.bin" -o /dev/null && fail "it was not cut off"
# Not --max-time: curl 7.88 may take it for the end of its input, and then completes the chunked body.
timeout 1 curl -s --limit-rate 4M -T - "$url/large.bin" -o /dev/null </dev/zero && fail "nor this"
wait_for 10 curl -sf -o /dev/null "$url/.toystore/health" || fail "a broken upload stops the node"
ask 404 "$url/half.bin"
ask 200 "$url/large.bin"
cmp -s "$work/answer" "$work/large" || fail "a broken upload has changed the file"

# What the node knows.
for report in members ring status; do
    ask 200 "$url/.toystore/$report"
    python3 -m json.tool "$work/answer" >/dev/null || fail "$report is no JSON"
done
ask 200 "$url/.toystore/metrics"
says '^toystore_rpc_calls_total [0-9]'
says '^toystore_request_seconds_bucket{request="put",le="10"} [1-9]'
says '^toystore_http_request_seconds_bucket{method="GET",le="0.005"} [1-9]'
[ "$(tail -n 1 "$work/answer")" = "# EOF" ] || fail "the metrics do not end"
ask 200 -H "Accept: text/html" "$url/"
says '<!DOCTYPE html>'

# Pages of others, by a name of their own, or by a visitor's browser.
ask 421 -H "Host: elsewhere.example" "$url/users/alice"
ask 403 -X PUT -d x -H "Origin: http://elsewhere.example" "$url/users/alice"
ask 403 -d key=users/alice -d value=x -H "Origin: null" "$url/"
ask 403 -H "Sec-Fetch-Site: cross-site" -H "Sec-Fetch-Mode: no-cors" "$url/users/alice"
ask 200 -H "Sec-Fetch-Site: cross-site" -H "Sec-Fetch-Mode: navigate" "$url/users/alice"
says '^second$'
ask 431 -H "X: $(head -c 60000 /dev/zero | tr '\0' x)" "$url/users/alice"

# Two upload a new file at the same time: one makes it, and the other is told so.
(head -c 1500000 /dev/zero; touch "$work/begun"; wait_for 20 test -e "$work/made") |
    curl -s -o /dev/null -w '%{http_code}' -T - -H "If-None-Match: *" "$url/race.bin" >"$work/late" &
late=$!
wait_for 10 test -e "$work/begun" || fail "the first upload does not begin"
ask 201 -T "$work/two" -H "If-None-Match: *" "$url/race.bin"
touch "$work/made"
wait "$late"
[ "$(cat "$work/late")" = 412 ] || fail "both have made race.bin: $(cat "$work/late")"
ask 200 "$url/race.bin"
cmp -s "$work/answer" "$work/two" || fail "what was made first is lost"

# Without a majority: said, and soon.
kill_node 2
wait_for 10 health_is 200 || fail "two of three are not well"
kill_node 3
wait_for 10 health_is 503 || fail "a node alone of three says that it is well"

# With a secret: a password; and HTTPS beyond loopback, with the cluster's certificate.
(umask 077 && toystore secret >"$work/secret")
kill_node 1
toystored --store memory --host "$(host 6)" --secret-file "$work/secret" --http 127.0.0.1:8002 2>>"$work/n6.log" &
pid_of[6]=$!
wait_for 10 curl -s http://127.0.0.1:8002/ || fail "HTTP with a secret does not answer"
password=$(toystore --secret-file "$work/secret" secret --http) || fail "there is no password"
ask 401 http://127.0.0.1:8002/
ask 401 -u toystore:wrong http://127.0.0.1:8002/
wait_for 10 curl -sf -u "toystore:$password" http://127.0.0.1:8002/.toystore/health || fail "the password is not taken"
(umask 077 && toystore secret >"$work/both" && cat "$work/secret" >>"$work/both")
toystored --store memory --host "$(host 11)" --secret-file "$work/both" --http 8007 2>>"$work/n11.log" &
pid_of[11]=$!
for other in "$password" "$(toystore --secret-file "$work/both" secret --http)"; do
    wait_for 10 curl -sf -u "toystore:$other" http://127.0.0.1:8007/.toystore/health ||
        fail "a password is refused while the secret changes"
done
mkdir "$work/client"
toystore --secret-file "$work/secret" secret --client "$work/client" >/dev/null
ip addr add 10.77.0.1/32 dev lo || fail "no address beyond loopback"
toystored --store memory --host "$(host 8)" --secret-file "$work/secret" --http 10.77.0.1:8003 2>>"$work/n8.log" &
pid_of[8]=$!
by_tls() { curl -sf --cacert "$work/client/ca.crt" -u "toystore:$password" https://10.77.0.1:8003/.toystore/health; }
wait_for 10 by_tls || fail "no HTTPS beyond loopback: $(curl -sSv https://10.77.0.1:8003/ 2>&1 | tail -n 3)"

# At every address of the machine, by each of them; with a certificate from elsewhere, by its names.
health_at() { # HOST:PORT CA curl's arguments...
    curl -sf --cacert "$2" -u "toystore:$password" "${@:3}" "https://$1/.toystore/health"
}
toystored --store memory --host "$(host 9)" --secret-file "$work/secret" --http 0.0.0.0:8004 2>>"$work/n9.log" &
pid_of[9]=$!
for name in 10.77.0.1 127.0.0.1 localhost; do
    wait_for 10 health_at $name:8004 "$work/client/ca.crt" || fail "the certificate does not name $name"
done
openssl req -x509 -newkey rsa:2048 -nodes -keyout "$work/key" -out "$work/certificate" -subj /CN=store \
    -addext "subjectAltName=DNS:store.example.org" 2>/dev/null || fail "openssl makes no certificate"
cat "$work/certificate" "$work/key" >"$work/http.pem"
toystored --store memory --host "$(host 10)" --secret-file "$work/secret" --http 10.77.0.1:8005 \
    --http-cert "$work/http.pem" 2>>"$work/n10.log" &
pid_of[10]=$!
wait_for 10 health_at store.example.org:8005 "$work/certificate" --resolve store.example.org:8005:10.77.0.1 ||
    fail "the server does not go by the name in its certificate"
ask 421 -k -H "Host: elsewhere.example" https://10.77.0.1:8005/
# A certificate that was renewed counts without a restart.
openssl req -x509 -newkey rsa:2048 -nodes -keyout "$work/key" -out "$work/renewed" -subj /CN=store \
    -addext "subjectAltName=DNS:renewed.example.org" 2>/dev/null || fail "openssl makes no other certificate"
cat "$work/renewed" "$work/key" >"$work/http.pem"
wait_for 10 health_at renewed.example.org:8005 "$work/renewed" --resolve renewed.example.org:8005:10.77.0.1 ||
    fail "the server goes on with the certificate that was replaced"
openssl genpkey -algorithm ed25519 2>/dev/null | cat "$work/certificate" - >"$work/other.pem"
toystored --store memory --host "$(host 7)" --http 8006 --http-cert "$work/other.pem" 2>"$work/out"
[ $? = 2 ] && grep -q "the key is not that of" "$work/out" || fail "another certificate's key: $(cat "$work/out")"

for wrong in "" 0 70000 name:80 127.0.0.1:; do
    toystored --store memory --host "$(host 7)" --http "$wrong" 2>"$work/out"
    [ $? = 2 ] || fail "--http '$wrong' is no wrong option"
    grep -q -- "--http" "$work/out" || fail "--http '$wrong': $(cat "$work/out")"
done
true
