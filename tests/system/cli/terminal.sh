#!/usr/bin/env bash
# On a terminal, sizes have units, and history shows the present. Pipes and JSON keep their released formats.
# A command warns if the node at the default address is not of the working directory's cluster.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
cd "$work" || die "no directory"

shows() { # PATTERN WORDS: on a terminal, toystore WORDS prints a line that matches
    shown=$(SHELL=/bin/sh script -qec "toystore $2" /dev/null </dev/null | tr -d '\r')
    grep -qE -- "$1" <<<"$shown" || fail "on a terminal, $2: $shown"
}

toystored --data d1 >n1.log 2>&1 &
pid_of[1]=$!
wait_for 30 toystore status || die "the node does not come up"
toystore config retention none
head -c 3145728 /dev/urandom | toystore put d/f || die "put"
{ toystore quota d 1.5G && toystore config history-limit 2G && toystore snapshot first; } >/dev/null || die "settings"

# ---- sizes ----
while IFS='|' read -r words units bytes; do
    shows "$units" "$words"
    read -ra command <<<"$words"
    says 0 "$bytes" "${command[@]}"
    [ "$words" = "ls -l d" ] || shows "$bytes" "$words --json"
done <<'END'
du d|3\.0 MiB|3145728
du --physical d|3\.0 MiB +3\.[0-9] MiB|3145728
quota|1\.5 GiB|1610612736
config|^history-limit 2\.0 GiB|2147483648
config quotas|^quotas d 1\.5 GiB|1610612736
ls -l d|3\.0 MiB|3145728
history d/f|UTC  3\.0 MiB|3145728
END
shows 'bytes +[0-9.]+ [KMG]iB' "status -v"
shows 'converted 0 B in 0 files' "class d --rewrite"
says 0 "3.0 MiB" du -h d
says 0 "3.0 MiB" ls -lh d
for words in "-h du" "du --help" "ls -h" "quota -h" "-h --no-such-option"; do
    read -ra command <<<"$words"
    says 0 "usage: toystore" "${command[@]}"
done
shows "warning: .* means bytes, so this is 488.3 KiB" "quota d 500000"
shows "warning: .* m means minutes" "config retention 1m:12m"
{ toystore quota d none && toystore config retention none; } || fail "settings"

# ---- the present in history ----
piped=$(toystore history d/f)
shows '^now +3\.0 MiB \(unchanged\)' "history d/f"
toystore put d/f hello
shows '^now +5 B \(in no snapshot yet\)' "history d/f"
toystore rm d/f
shows '^now +deleted' "history d/f"
[ "$(toystore history d/f)" = "$piped" ] || fail "the present is in a pipe: $(toystore history d/f)"
toystore snapshot second >/dev/null
shows 'UTC  deleted' "history d/f"
[[ $(toystore history d/f) = *"  nothing" ]] || fail "a deletion in a pipe: $(toystore history d/f)"
shows 'restored.* 1 file, 3\.0 MiB' "undelete d/f"
toystore put new v
shows '^now +1 B' "history new"
says 1 "no snapshot has a file" history new

# ---- a forgotten node at the default address ----
start_mount real --host "$(host 20)" --store memory
cd real || die "cd"
says 0 "127.0.0.1:3001 answers, but the working directory is in $work/real, a mount of another cluster" ls
cd ..
