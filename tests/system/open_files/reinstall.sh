#!/usr/bin/env bash
# reinstall.sh [SECONDS]: a program runs from mount b, and drops its pages repeatedly, while mount a installs a new
# version every second. New processes start from each version too. The stored data stays bounded.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
seconds=${1:-30}
program=$BUILD/tests/system/open_files/self_reader
start_store 3 "${production_probes[@]}"
# The running program exceeds the cache of its mount. Later versions are smaller, which spares the test's disk.
install_version() { # MIB
    { cat "$program" && head -c "$1M" /dev/urandom; } >"$work/next" &&
        install "$work/next" "$a/program.new" && mv "$a/program.new" "$a/program"
}
install_version 100 || die "cannot install the program"
cp "$work/next" "$work/first"
"$b/program" "$work/first" "$seconds" >"$work/program.log" 2>&1 &
pid_of[program]=$!
wait_for 60 grep -q started "$work/program.log" || die "the program does not start"
first_chunks=$(stored_chunks)

# A version has up to 3 chunks, and is freed within 10 s. The limit allows a busy machine four times as long.
limit=$((first_chunks + 40 * 3)) versions=0 most=0
while kill -0 "${pid_of[program]}" 2>/dev/null; do
    sleep 1 &
    install_version 2 || die "cannot install the program"
    "$b/program" "$work/next" 0 >/dev/null || fail "version $versions exits with $?"
    if ((++versions % 5 == 0)) && chunks=$(stored_chunks); then most=$((chunks > most ? chunks : most)); fi
    wait $!
done
wait "${pid_of[program]}" || fail "the program exits with $?"
echo "$versions versions, at most $most chunks, of which the running one has $first_chunks; $(tail -n 1 "$work/program.log")"
((most <= limit)) || fail "$most chunks were stored, over the limit of $limit"
await_chunks 3
