#!/usr/bin/env bash
# A file that a lifecycle rule deletes stays readable for the mount that has it open.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
export DAY_SECONDS=5
TOYSTORED=$BUILD/tests/system/s3/lifecycle/toystored_short_day start_store 1 "${production_probes[@]}"
make_files "$a"/bucket/{f.{read,map,write},unopened}
hold files "$b"/bucket/f.*
echo '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>
    <Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>' >"$work/rules"
s3 1 PUT '/bucket?lifecycle' "@$work/rules" || die "the rule is refused"
is_empty() { [ -z "$(ls "$a/bucket")" ]; }
wait_for 120 is_empty || die "the rule deletes nothing"
await_chunks $((3 * file_chunks))
await_reclamation
holders verify files
release files
await_chunks 0
