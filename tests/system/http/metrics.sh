#!/usr/bin/env bash
# Metrics: each says what it is, times are there in seconds, and what a dead member does to a cluster shows.
. "$(dirname "$0")/../lib.sh"
url=http://127.0.0.1:8001/.toystore/metrics
metric() { curl -sf "$url" | sed -n "s/^toystore_$1 //p"; } # NAME{LABELS}: its value
is() { [ "$(metric "$1")" = "$2" ]; }
above() { awk -v low="$2" '{ found = $1 > low } END { exit !found }' < <(metric "$1"); }

start_cluster 3
start_mount m --seed "$(host 1)" --http 8001

# Both formats: as Prometheus asks for it, and for who asks for nothing.
check_format() { # FILE TOTAL: of counters, in the lines about them
    grep -v '^#' "$1" | sed -E 's/[{ ].*//; s/_(bucket|sum|count)$//' | sort -u | while read -r name; do
        grep -q "^# HELP ${name%"$2"} ." "$1" && grep -q "^# TYPE ${name%"$2"} " "$1" || echo "$name"
    done
}
curl -sf -D "$work/headers" "$url" >"$work/text"
grep -qi '^content-type: text/plain; version=0.0.4' "$work/headers" || fail "type: $(cat "$work/headers")"
[ -z "$(check_format "$work/text" "")" ] || fail "metrics that do not say what they are: $(check_format "$work/text" "")"
curl -sf -D "$work/headers" -H 'Accept: application/openmetrics-text;version=1.0.0' "$url" >"$work/open"
grep -qi '^content-type: application/openmetrics-text' "$work/headers" || fail "type: $(cat "$work/headers")"
[ -z "$(check_format "$work/open" _total)" ] || fail "the same in OpenMetrics: $(check_format "$work/open" _total)"
[ "$(tail -n 1 "$work/open")" = "# EOF" ] || fail "the metrics do not end"
for name in $(sed -nE 's/^toystore_([a-z0-9_]*)_[mu]s .*/\1/p' "$work/text") clock_ahead_max; do
    grep -q "^toystore_${name}_seconds " "$work/text" || fail "$name is not there in seconds"
done
grep -q "^toystore_build_info{version=\"$(toystore --version | sed 's/.* //')\"} 1" "$work/text" || fail "no version"

ts 1 backup /dev/null || fail "backup: status $?"
ts 1 put mirrored/file hi
ts 1 mirror mirrored --state "$work/mirror" -- toystore --node "$(host 1)" receive copy || fail "mirror: status $?"
for role in source receiver; do
    age="mirror_age_seconds{mirror=\"[a-z0-9-]*\",role=\"$role\"}"
    { wait_for 30 above "$age" 0 && ! above "$age" 300; } || fail "the age at the mirror's $role is $(metric "$age")"
done
curl -sf "$url" >"$work/text"
# The rules and the board that come with the package ask for what is there.
service=$(dirname "$0")/../../../fs/service
# shellcheck disable=SC2013 # names of metrics are single words
for name in $(grep -oh 'toystore_[a-z0-9_]*' "$service/alerts.yml" "$service/grafana.json" | sed -E 's/_(bucket|count)$//' | sort -u); do
    grep -q "^# TYPE $name " "$work/text" || fail "there is no metric $name"
done
python3 -m json.tool "$service/grafana.json" >/dev/null || fail "the board is no JSON"

# One dead: it is named, and what it misses has an age. Two: requests fail.
echo before >"$work/m/file"
is 'request_failures_total{request="put"}' 0 || fail "a put has failed: $(metric 'request_failures_total{request="put"}')"
kill_node 3
wait_for 30 is 'member_absent{member="n3"}' 1 || fail "n3 is not said to be absent"
is members_absent 1 || fail "members_absent: $(metric members_absent)"
kill_node 2
wait_for 30 is 'member_absent{member="n2"}' 1 || fail "n2 is not said to be absent"
timeout 60 cat "$work/m/never" 2>/dev/null
wait_for 40 above 'request_failures_total{request="get"}' 0 || fail "no get has failed"
umount -l "$work/m"
kill_node m 2>/dev/null

# Hints are the storing nodes' own.
start_node 2 --http 8001
wait_for 30 ts 2 put after value || fail "no put with two of three"
put_keys 2 more 20 # each keeps the hints of the keys that it leads
wait_for 30 above hints 0 || fail "no hint"
wait_for 30 above hints_oldest_seconds 0 || fail "hints have no age"
start_node 3
wait_for 30 is hints_oldest_seconds 0 || fail "hints have an age when all are delivered"
exit 0
