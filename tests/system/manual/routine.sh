#!/usr/bin/env bash
# The operations guide: growing, shrinking and maintaining a cluster; and the quick start of S3.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

deploy
follow operations.md "Check health"
# shows_on_terminal HEADING: status prints the section's output on a terminal too.
shows_on_terminal() {
    local steps
    steps=$(mktemp -d "$work/steps.XXXXXX")
    guide steps "$top/man/operations.md" "$1" "$steps" &&
        script -qec "ssh 10.0.0.1 toystore status" /dev/null </dev/null >"$steps/output" &&
        guide check "$steps"/*.expected "$steps/output"
}
wait_for 30 shows_on_terminal "Check health" || fail "status on a terminal differs from the guide's"

new_machine 10.0.0.4
on 10.0.0.4 toystore --node 10.0.0.1 ls 2>&1 | grep -q secret || fail "the cluster does not ask for the secret"
follow operations.md "Add a node"
wait_for 30 shows_on_terminal "Add a node" || fail "status of four nodes differs from the guide's"
files_are_intact 10.0.0.4
follow operations.md "Decommission a node"
follow operations.md "Maintenance and reboots"
files_are_intact 10.0.0.2

follow operations.md "Monitoring and alerts"
# shellcheck disable=SC2016
on 10.0.0.1 'toystore secret --client /mnt/certificate &&
    curl -sf --cacert /mnt/certificate/ca.crt -u "toystore:$(toystore secret --http)" https://10.0.0.2:8080/.toystore/metrics' |
    grep -q '^toystore_' || fail "there are no metrics"

follow s3.md "Quick start"
key=$(sed -n 's/^AWS_ACCESS_KEY_ID=//p' "$work/step.log"):$(sed -n 's/^AWS_SECRET_ACCESS_KEY=//p' "$work/step.log")
on 10.0.0.2 "curl -sf --aws-sigv4 aws:amz:us-east-1:s3 -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -u '$key' \
    http://10.0.0.1:9000/photos/2026/caption" | cmp -s - "$work/files/photos/2026/caption" || fail "S3 does not serve the file"

follow operations.md "Change the number of replicas"
on 10.0.0.1 toystore config copies | grep -qw 5 || fail "the number of replicas has not changed"
files_are_intact 10.0.0.3
