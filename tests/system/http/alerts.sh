#!/usr/bin/env bash
# The alert rules and the dashboard work with two clusters in one Prometheus; see alerts.py.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
command -v promtool >/dev/null || skip "promtool is not installed"
python3 -B "$(dirname "$0")/alerts.py" "$(realpath "$(dirname "$0")/../../../fs/service")" "$work" || fail "see above"
