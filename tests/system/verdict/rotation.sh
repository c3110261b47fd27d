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
umount "$work/m" && wait "${pid_of[m]}"
mount_with_secret
for member in n1 n2 m; do give "$member" "$old"; done
comes_to_say 0 'all is well'

# ---- the three rounds, each of which misses a member at first ----
for member in n1 n2; do give "$member" "$old" "$new"; done
comes_to_say 1 '^toystore: m lacks a secret that other members accept'
says 1 'm lacks a secret' --wait 1 >/dev/null || fail "--wait lets the rotation go on: $(cat "$work/said")"
give m "$old" "$new"
comes_to_say 0 'all is well'

kill -STOP "${pid_of[m]}"
says 1 '^toystore: m does not answer during a rotation' >/dev/null || fail "a silent mount: $(cat "$work/said")"
kill -CONT "${pid_of[m]}"

for member in n1 m; do give "$member" "$new" "$old"; done
comes_to_say 1 '^toystore: n2 has another secret in the first line'
give n2 "$new" "$old"
comes_to_say 0 'all is well'

for member in n1 n2; do give "$member" "$new"; done
comes_to_say 1 '^toystore: n1, n2 lack a secret .* remove the old one from the others'
give m "$new"
comes_to_say 0 'all is well'
ts 1 status --json | grep -F "${new:0:12}" && fail "the status has a part of the secret"
exit 0
