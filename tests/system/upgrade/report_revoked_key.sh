#!/usr/bin/env bash
# A report lacks the ID of a revoked S3 key, also if a command of release 0.4.0 has written it to the log.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
old=$("$(dirname "$0")/build_release.sh" "$BUILD" 8) || exit

TOYSTORED=$old/toystored start_node 1
wait_for 30 settled 1 1 || die "no node"
for name in first second; do
    "$old/toystore" --node "$(host 1)" key add $name --import <<<"${name}AccessKey imported-secret" || die "no key"
done
"$old/toystore" --node "$(host 1)" key rm firstAccessKey || die "the old release revokes no key"
stop_node 1
start_node 1
wait_for 30 settled 1 1 || die "no node"
ts 1 key rm secondAccessKey || fail "key rm: status $?"

ts 1 report "$work/report.tar.gz"
tar -xOzf "$work/report.tar.gz" >"$work/contents" || die "no report"
grep -ao '[a-z]*AccessKey' "$work/contents" && fail "the report has an access key"
grep -aq 'revoked the S3 key second"' "$work/contents" || fail "the report lacks the name of a revoked key"
exit 0
