#!/usr/bin/env bash
# soak.sh [SECONDS]: runs workloads through mounts and S3, snapshots, holds, quotas, backups, a mirror and
# repairs under continuous faults, and checks them against a journal outside the mounts. Runs for 20 s, or
# 40 minutes if TOYSTORE_LONG is set. SEED repeats the choice of operations and faults. SOAK_OPTIONS has
# options for all mounts, such as delegate. SOAK_WITNESS=1 runs two data nodes and a witness.
# See soak/main.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
seconds=20
[ -z "${TOYSTORE_LONG:-}" ] || seconds=2400
seconds=${1:-$seconds}
seed=${SEED:-$RANDOM}
repeat="SEED=$seed SOAK_OPTIONS=${SOAK_OPTIONS:-} SOAK_WITNESS=${SOAK_WITNESS:-} $0 $seconds"
PYTHONPATH=$(dirname "$0")/../s3 python3 -B "$(dirname "$0")/soak/main.py" "$work" "$seconds" "$seed" && exit 0
[ -z "${SOAK_LOGS:-}" ] || cp "$work"/*.log "$work"/*.journal "$SOAK_LOGS"
die "the soak test found problems"
