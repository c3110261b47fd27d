#!/usr/bin/env bash
# A running HTTP or S3 download ends with the version that it began with, whatever happens to the file.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
start_s3_cluster 1 --partitions 16 --http "$(host 1):8080" "${production_probes[@]}"
keep_no_snapshots "$(host 1)"
add_mount a "${production_probes[@]}"
add_mount b --http "$(host 9):8080" --s3 "$(s3_address 9)" "${production_probes[@]}"

python3 "$here/downloads.py" "$work" "$(s3_address 1)" "$(host 1):8080" "$(host 9):8080" "$(s3_address 9)" &
pid_of[client]=$!
has_changed() { [ -e "$work/changed" ] || ! kill -0 "${pid_of[client]}"; }
wait_for 240 has_changed && [ -e "$work/changed" ] || die "the downloads do not start"
await_reclamation
touch "$work/reclaimed"
wait "${pid_of[client]}" || fail "a download fails"
rm -r "$a/plain"
await_chunks 0
