#!/usr/bin/env bash
# An exec that closes files of the mount ends, and the mount keeps serving meanwhile; see exec.py. Only some kernels
# hold the exec's lock during that close, so tests/system/kernels also runs this test on one of them.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1 "${production_probes[@]}"
echo text | ts 1 put kept/file && ts 1 snapshot old >/dev/null || die "no snapshot"
for name in m other; do start_mount $name --seed "$(host 1)" "${production_probes[@]}"; done
python3 -B "$(dirname "$0")/exec.py" "$work/m" "$work/other" "${pid_of[1]}" || die "an exec or the mount hangs"
