#!/usr/bin/env bash
# A node reloads its secret file while a client is in its TLS handshake. The client is served if its secret
# is still accepted, and refused if that secret has been removed.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
secret_file=$work/secret
(umask 077 && toystore secret >"$work/old" && toystore secret >"$work/new" &&
    cat "$work/old" "$work/new" >"$work/both" && cp "$work/old" "$secret_file") || die "no secrets"
toystore --secret-file "$work/old" secret --client "$work/client" >/dev/null || die "no certificate"
start_cluster 1 --secret-file "$secret_file"
ts 1 put key "the value" || die "put"

get_during_reload() { # FILE: the node changes from the old secret to those in FILE
    python3 "$(dirname "$0")/secret_handshake.py" "$(host 1)" "$work" "$work/$1"
}
outcome=$(get_during_reload both)
[ "$outcome" = served ] || fail "a client whose secret stays: $outcome"
outcome=$(get_during_reload new)
[ "$outcome" = refused ] || fail "a client whose secret is removed: $outcome"
[ "$(ts 1 get key)" = "the value" ] || fail "the new secret is not accepted"
