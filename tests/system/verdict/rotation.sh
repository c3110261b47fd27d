#!/usr/bin/env bash
# Status stops the rotation of the secret at each round that has missed a member, a mount included.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
declare -A pid_of
old=$(toystore secret) new=$(toystore secret)
secret_file=$work/n1.secret
give() { # MEMBER LINE...
    (umask 077 && printf '%s\n' "${@:2}" >"$work/next") && mv "$work/next" "$work/$1.secret"
}
mount_with_secret() { start_mount m --name m --seed "$(host 1)" --secret-file "$work/m.secret"; }

# ---- the first secret ----
for member in n1 n2 m; do give "$member" "$old" open; done
start_node 1 --secret-file "$secret_file"
start_node 2
wait_for 60 settled 1 2 || die "no cluster"
start_mount m --name m --seed "$(host 1)"
comes_to_say 0 '^toystore: m, n2 have no secret'
stop_node 2
start_node 2 --secret-file "$work/n2.secret"
comes_to_say 1 '^toystore: m has no secret'
warning_raised 1 secret_absent
umount "$work/m" && wait "${pid_of[m]}"
mount_with_secret
warning_ended 1 secret_absent
for member in n1 n2 m; do give "$member" "$old"; done
comes_to_say 0 'all is well'

# ---- the three rounds, each of which misses a member at first ----
for member in n1 n2; do give "$member" "$old" "$new"; done
comes_to_say 1 '^toystore: m lacks a secret that other members accept'
says 1 'm lacks a secret' --wait 1 >/dev/null || fail "--wait lets the rotation go on: $(cat "$work/said")"
warning_raised 1 secret_missing
give m "$old" "$new"
warning_ended 1 secret_missing
comes_to_say 0 'all is well'

kill -STOP "${pid_of[m]}"
says 1 '^toystore: m does not answer during a rotation' >/dev/null || fail "a silent mount: $(cat "$work/said")"
warning_raised 1 secret_unknown
kill -CONT "${pid_of[m]}"
warning_ended 1 secret_unknown

for member in n1 m; do give "$member" "$new" "$old"; done
comes_to_say 1 '^toystore: n2 has another secret in the first line'
warning_raised 1 secret_order
give n2 "$new" "$old"
warning_ended 1 secret_order
comes_to_say 0 'all is well'

for member in n1 n2; do give "$member" "$new"; done
comes_to_say 1 '^toystore: n1, n2 lack a secret .* remove the old one from the others'
give m "$new"
comes_to_say 0 'all is well'
ts 1 status --json | grep -F "${new:0:12}" && fail "the status has a part of the secret"

# ---- a node that has only the old secret ----
give n3 "$old"
start_node 3 --secret-file "$work/n3.secret"
secret_file=$work/n3.secret warning_raised 3 member_refused
stop_node 3
give n3 "$new"
start_node 3 --secret-file "$work/n3.secret"
warning_ended 3 member_refused
exit 0
