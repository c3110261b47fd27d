#!/usr/bin/env bash
# metrics_documented.sh SOURCE: toystore-metrics(7) or node/REPORTS.md lists every metric of metrics.def with its help text, and
# metrics.def has every number and flag of the reports that become metrics.
set -u
cd "$1" || exit 1
count=0 missing=0
while IFS='|' read -r name help; do
    count=$((count + 1))
    grep -Fx -A 1 ".It Cm toystore_$name" man/toystore-metrics.7 | grep -Fxq "$help" && continue
    grep -qFx "| \`toystore_$name\` | $help |" node/REPORTS.md && continue
    echo "neither toystore-metrics.7 nor node/REPORTS.md has toystore_$name: $help"
    missing=$((missing + 1))
done < <(sed -n -e 's/^METRIC(\([a-z0-9_]*\), GAUGE, "\(.*\)")$/\1|\2/p' \
    -e 's/^METRIC(\([a-z0-9_]*\), COUNTER, "\(.*\)")$/\1_total|\2/p' \
    -e 's/^IN_UNITS([a-z0-9_]*, "\([a-z0-9_]*\)", [0-9]*, "\(.*\)")$/\1|\2/p' fs/http/metrics.def)
fields=$(sed -nE '/^#define FIELDS_(status_report|metrics_report|storage_info|retire_info)\(/,/[^\]$/p' node/wire/reports.def |
    grep -oP '(U64|I64|BOOL), \K\w+') || exit 1
for field in $fields; do
    grep -q "^METRIC($field," fs/http/metrics.def && continue
    echo "metrics.def lacks the field $field"
    missing=$((missing + 1))
done
[ "$count" = "$(grep -c '^\(METRIC\|IN_UNITS\)(' fs/http/metrics.def)" ] && [ $missing = 0 ]
