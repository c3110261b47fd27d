#!/usr/bin/env bash
# rejects.sh BAD_STORIES: the gate fails each story of bad_stories.c, and for the right reason.
set -u
status=0
while read -r rule reason; do
    if output=$(TOYSTORE_BREAK=$rule "$1" 2>&1) || [[ $output != *"$reason"* ]]; then
        printf 'FAILED: expected a failure that says "%s":\n%s\n' "$reason" "$output"
        status=1
    fi
done <<'END'
get_quorum holds without the rule
if_absent fails although the rule is in place
op_once aborts without the rule
op_reused aborts without the rule
no_repair has no RULE_TEST
END
exit $status
