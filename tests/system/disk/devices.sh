# shellcheck shell=bash
# Assertions on a node's report of its devices. Source this after lib.sh.
: "${work:?}"

# reports NODE EXPRESSION: the Python expression is true. `node` is the node's status, `disk` has its
# devices by the last part of their paths, and `warnings` the texts by their identifiers.
reports() {
    ts "$1" --json status 2>/dev/null | python3 -c '
import json, sys
node = json.load(sys.stdin)
disk = {disk["path"].rsplit("/")[-1]: disk for disk in node["disks"]}
warnings = {trouble["what"]: trouble["text"] for trouble in node["troubles"]}
if not eval("(" + sys.argv[1] + ")"):
    sys.exit(f"{disk} {warnings} " + str({k: v for k, v in node.items() if "full" in k or "_bytes" in k or "can_" in k}))' "$2"
}

# shows STATUS PATTERN COMMAND...: the command exits with STATUS, and prints a line that matches.
shows() {
    "${@:3}" >"$work/out" 2>&1
    local status=$?
    [ "$status" = "$1" ] && grep -qE -- "$2" "$work/out" && return
    echo "status $status: $(grep -v '^#' "$work/out" | tail -n 12)"
    return 1
}

metrics() { curl -sf "http://$(host "$1"):8001/.toystore/metrics"; }
