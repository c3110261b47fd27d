#!/usr/bin/env bash
# released_protocol.sh SOURCE [--print]: the protocol versions that have been released are frozen. Their messages keep
# their fields, their methods keep their messages, and they allow nothing more.
# At a release, replace released_protocol.txt with the output of --print.
set -u -o pipefail
released=$(dirname "$0")/released_protocol.txt

describe() {
    cc -E -P -I "$1/node" -x c - <<'END' | tr '@' '\n' | sed 's/  */ /g; s/ $//; /^$/d'
#include "wire/messages.def"
#define FIELD(type, name) type
#define MESSAGE(name) @message name FIELDS_##name(FIELD)
#define METHOD(constant, name, request, reply, handler, gate, ...) @method name request reply gate
#define CLIENT_CERT ANY /* both need no Hello */
#define ALLOWS(constant, version, what) @allows version constant
STRUCTS(MESSAGE)
METHODS(METHOD)
#include "wire/features_by_version.def"
END
}

now=$(describe "$1") || exit 1
[ "${2:-}" != --print ] || exec echo "$now"
frozen=$(sed -n 's/^allows \([0-9]*\) .*/\1/p' "$released" | sort -n | tail -n 1)
status=0
if grep -vxFf <(echo "$now") "$released"; then
    echo "These lines of protocol version ${frozen:?} have changed. Restore them, and add a variant for the new version."
    status=1
fi
if awk -v frozen="$frozen" '$1 == "allows" && $2 <= frozen' <<<"$now" | grep -vxFf "$released"; then
    echo "Protocol version $frozen is released without these features. Give them the next version."
    status=1
fi
exit $status
