# shellcheck shell=bash
# A machine with its own settings and logs, and assertions on toystore report. Source this after lib.sh.
# shellcheck source=tests/system/lib/expired_waits.sh
. "${system_tests:?}/lib/expired_waits.sh"
cd "${work:?}" || die "no directory"
mkdir -p etc/toystore etc/ssl
cp /etc/ssl/openssl.cnf etc/ssl # openssl 3.5 makes no certificate without it
cp -a /etc/{alternatives,ld.so.cache,passwd,group,os-release} etc 2>/dev/null
mount --bind etc /etc && mount -t tmpfs none /var/log && mount -t tmpfs none /run || die "cannot hide the host's files"

# report STATUS [OPTION...]: writes a report, and unpacks it into `got`. Its messages are in `said`.
report() {
    local status
    rm -rf got report.tgz
    record_waits toystore report report.tgz "${@:2}" 2>&1 | cat >said # a child that stays must not keep the pipe open
    status=${PIPESTATUS[0]}
    [ "$status" = "$1" ] || fail "line ${BASH_LINENO[0]}: status $status: $(cat said)"
    (($(waited_ms) < 60000)) || fail "line ${BASH_LINENO[0]}: the report waits for $(waited_ms) ms"
    mkdir got && tar -xzf report.tgz -C got --strip-components=1 || die "no archive: $(cat said)"
}
has() { grep -qE -- "$1" "${@:2}" || fail "line ${BASH_LINENO[0]}: no '$1' in ${*:2}"; } # PATTERN FILE...
has_members() {
    local name
    for name; do
        grep -q '"version"' got/members/"$name".*/status.json || fail "line ${BASH_LINENO[0]}: no status of $name: $(cat said)"
    done
}
misses() { # PATTERN
    grep -qE "missing: $1" said && grep -qE "missing: $1" got/README || fail "'$1' is not listed as missing: $(cat said)"
}
