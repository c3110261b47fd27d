#!/usr/bin/env bash
# The retention schedule, the size limit and the switch are cluster settings, with checked values.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"
start_cluster 2
default=1m:10m,5m:1h,1h:1d,1d:30d

says 0 $default config
says 0 "" config retention 1h:2d,1d:8w
says 0 1h:2d,1d:8w --node "$(host 2)" config retention
says 2 "INTERVAL:AGE" config retention hourly
says 2 "must both increase" config retention 1d:8w,1h:2d
says 1 "the limit is 124 snapshots" config retention 1m:1d
says 0 1h:2d,1d:8w config retention

# The schedule and the names share the versions that a key can keep.
says 0 "" config retention 1m:122m
says 0 "" snapshot last
says 1 "the limit of 124 snapshots" snapshot one-too-many
says 0 "" config retention default
says 0 $default config retention

says 0 none config history-limit
says 0 "" config history-limit 5M
says 0 5242880 --json config history-limit
says 2 "invalid size" config history-limit plenty
says 0 "" config history-limit none

# A terminal shows what a named snapshot costs, and releasing it frees that.
says 0 "" config retention none
says 0 "" snapshot --release last
head -c $((8 << 20)) /dev/urandom | toystore put large
says 0 "" snapshot costly
toystore rm large
on_terminal() { script -qec "toystore --node $(host 1) history" /dev/null | grep "$1"; }
# A full minute that has just passed keeps the file too, until it is sealed.
wait_for 90 on_terminal "Releasing costly would free about 8.0 MiB" || fail "the space is not shown"
on_terminal " UTC  costly" || fail "the time zone is not shown"
says 1 "would be lost: costly" config history off
says 0 "" snapshot --release costly
says 0 "" config history off
is_freed() { [ "$(status_number "$1" deleted_bytes_kept)" = 0 ]; }
for i in 1 2; do
    wait_for 60 is_freed $i || fail "node $i keeps the released data"
done
says 1 "history is off" snapshot impossible
