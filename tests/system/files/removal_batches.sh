#!/usr/bin/env bash
# removal_batches.sh [FILES]: `rm -rf` of 10,000 files of 40 KB costs at most 16 requests to nodes and
# 0.3 syncs per file, including the cleanup, and leaves a store that passes its check.
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/removal_cost.sh
. "$system_tests/lib/removal_cost.sh"
files=${1:-10000}

start_counted_cluster
prepare_removal "$files"
measure_removal "$files"
echo "per file: $(per_file "$requests" "$files") requests, $(per_file "$syncs" "$files") syncs"
((requests >= 3 * files && syncs > 0)) || fail "the counters miss work: $requests requests, $syncs syncs"
((requests <= 16 * files)) || fail "$requests requests are over 16 per file"
((10 * syncs <= 3 * files)) || fail "$syncs syncs are over 0.3 per file"
said=$(ts 1 check 2>&1) || fail "toystore check: $said"
