#!/usr/bin/env bash
# One node of three restarts with a wrong secret. Status blames that node, and neither stops the
# others nor forces it out.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file" && toystore secret >"$work/other")

start_cluster 3 --partitions 16 --secret-file "$secret_file"
stop_node 3
start_node 3 --secret-file "$work/other"
comes_to_say 1 '^toystore: n3 .* runs, but refuses the other members: it has a different secret'
grep -E '^toystore: .*(is refused|--force|stop it)' "$work/said" && fail "status gives harmful advice"
stop_node 3
start_node 3 --secret-file "$secret_file"
wait_for 30 settled 3 3 || die "node 3 does not return"
says 0 'all is well' --wait 60 || fail "--wait does not outlast the refusal"
exit 0
