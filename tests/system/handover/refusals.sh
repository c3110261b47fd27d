#!/usr/bin/env bash
# A handover is refused, with its cause, if the cluster would not admit the new worker, or has no quorum.
# shellcheck source=tests/system/handover/common.sh
. "$(dirname "$0")/common.sh"

umask 077
right=$(toystore secret) wrong=$(toystore secret)
secret_file=$work/secret
echo "$right" | tee "$secret_file" >"$work/mount.secret"
start_cluster 3 --secret-file "$secret_file" --partitions 16
start_mount m --seed "$(host 1)" --secret-file "$work/mount.secret" -o timeout=3
echo kept >"$work/m/file"
reads() { [ "$(cat "$work/m/file")" = kept ]; }

# With the right secret in second place, the mount keeps its connections, but could make no new one.
for lines in "$wrong" "$wrong $right" "$wrong open"; do
    tr ' ' '\n' <<<"$lines" >"$work/mount.secret"
    said=$(hand_over m 2>&1)
    status=$?
    echo "$right" >"$work/mount.secret"
    [ $status = 32 ] && grep -q "keeps its old version.*secret in $work/mount.secret" <<<"$said" ||
        fail "status $status: $said"
    wait_for 60 reads || die "the mount does not serve after: $said"
    wait_for 60 hand_over m || die "no handover with the right secret"
done

# The file changes after the new executable has passed its check.
# shellcheck disable=SC2016
printf '#!/bin/bash\n{ rm %q 2>/dev/null && set -- "${@/mount.secret/secret}" && printf "%%s\\n" %q %q >%q; }\nexec "$REAL" "$@"\n' \
    "$work/once" "$wrong" "$right" "$work/mount.secret" >"$work/bin/late"
chmod +x "$work/bin/late"
touch "$work/once"
install_executable "$work/bin/late"
refused m "secret in $work/mount.secret"
install_executable "$REAL"
printf '%s\n' "$right" "$wrong" >"$work/mount.secret"
wait_for 60 hand_over m || fail "no handover in the first round of a rotation"

# Nothing is being written.
kill -STOP "${pid_of[2]}" "${pid_of[3]}"
said=$(hand_over m 2>&1) && fail "a handover without a quorum"
grep -qE "quorum|too few replicas" <<<"$said" && ! grep -q publication <<<"$said" || fail "without a quorum: $said"
kill -CONT "${pid_of[2]}" "${pid_of[3]}"
wait_for 60 reads || fail "the mount does not recover"
unmount m
