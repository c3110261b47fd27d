#!/usr/bin/env bash
# One file of a data directory is damaged or missing: the node starts all the same, has every key that
# can still be read, and deletes no value; one of three never answers what it has forgotten. A few
# files and harms; with TOYSTORE_LONG=1 all of them.
. "$(dirname "$0")/../lib.sh"

put_all() { # I FROM TO
    local n
    for ((n = $2; n < $3; n++)); do
        ts "$1" put "k$n" "value $n" || die "put k$n"
    done
}
# The old directory has its packs on a disk of their own, which is copied with it.
start_aged() {
    if [ "$age" = old ]; then start_node 1 --disk "$work/d1/disk"; else start_node 1; fi
}
prepare() { # young or old: in the first run all is in the log, later most of it in tables
    age=$1
    start_aged
    wait_for 20 settled 1 1 || die "node 1 does not come up"
    put_all 1 0 20
    for n in 1 2 3; do ts 1 put "large$n" <"$work/large$n" || die "put large$n"; done
    stop_node 1
    [ "$1" = young ] || for run in 1 2; do
        start_aged
        wait_for 20 settled 1 1 || die "node 1 does not come back"
        put_all 1 $((20 * run)) $((20 * run + 20))
        stop_node 1
    done
    rm -rf "${work:?}/$1"
    mv "$work/d1" "$work/$1"
}
# One of the sorts below; `table` is the largest, START both of its kind.
files_of() { # SORT
    case $1 in
    log) ls -S "$work"/d1/db/*.log | head -n 1 ;;
    table) ls -S "$work"/d1/db/*.sst | head -n 1 ;;
    table[0-9]) ls "$work"/d1/db/*.sst | sed -n "${1#table}p" ;;
    pack) find "$work/d1" -path '*/packs/*' ;;
    DISK) echo "$work/d1/disk/DISK" ;;
    START) ls "$work"/d1/START.* ;;
    CLUSTER | FORMAT | db.synced) echo "$work/d1/$1" ;;
    *) ls -t "$work/d1/db/$1"* | head -n 1 ;;
    esac
}
harm() { # FILE HOW
    local size
    size=$(stat -c %s "$1")
    flip() { printf '\377' | dd of="$1" bs=1 seek="$2" conv=notrunc status=none; }
    case $2 in
    start) flip "$1" 0 ;;
    middle) flip "$1" $((size / 2)) ;;
    end) flip "$1" $((size - 1)) ;;
    half) truncate -s $((size / 2)) "$1" ;;
    empty) truncate -s 0 "$1" ;;
    gone) rm "$1" ;;
    esac
}
values() { find "$1" -regex '.*/[0-9a-f]*' -type f -size +90k -exec sha256sum {} + | awk '{print $1}' | sort -u; }
count_right() { # FILES: how many keys have their values, in $got; another value is a failure
    local n said
    got=0
    for ((n = 0; n < $1; n++)); do
        said=$(ts 1 get "k$n" 2>/dev/null) && [ "$said" != "value $n" ] && fail "$row: k$n is '$said'"
        [ "$said" = "value $n" ] && got=$((got + 1))
    done
    for n in 1 2 3; do ts 1 get "large$n" 2>/dev/null | cmp -s - "$work/large$n" && got=$((got + 1)); done
}
up_or_over() { settled 1 1 || ! kill -0 "${pid_of[1]}" 2>/dev/null; }
starts() {
    start_aged
    wait_for 20 up_or_over && kill -0 "${pid_of[1]}" 2>/dev/null
}
row() { # AGE SORT HOW [LEAST]: so many keys must be right, or all
    local row="$*" before keys=23 got file
    age=$1
    [ "$1" = young ] || keys=63
    rm -rf "$work/d1" "$work/n1.log"
    cp -a "$work/$1" "$work/d1"
    for file in $(files_of "$2"); do harm "$file" "$3"; done
    before=$(values "$work/d1")
    if ! starts; then # it must say what helps
        LC_ALL=C sed -n "s/.*\(run\|recreate it\|recreate the file\): //p" "$work/n1.log" | tail -n 1 >"$work/command"
        [ -s "$work/command" ] || fail "$row: does not start, and names no command: $(tail -n 1 "$work/n1.log")"
        # shellcheck source=/dev/null
        . "$work/command"
        if ! starts; then
            fail "$row: '$(cat "$work/command")' does not help: $(tail -n 1 "$work/n1.log")"
            return
        fi
    fi
    if LC_ALL=C sed -n 's/.*recreate its file DISK: //p' "$work/n1.log" | grep . >"$work/command"; then
        # shellcheck source=/dev/null
        . "$work/command"
        wait_for 20 grep -q 'disk .* is back' "$work/n1.log" || fail "$row: the new file DISK does not help"
    fi
    count_right $((keys - 3))
    [ "$got" -ge "${4:-$keys}" ] || fail "$row: $got keys of $keys are right"
    [ "$got" = "$keys" ] || grep -Eq 'aside-|is damaged|is corrupt' "$work/n1.log" || fail "$row: not a word of it"
    stop_node 1
    [ "$(values "$work/d1")" = "$before" ] || fail "$row: values were deleted"
}

# Status names what a start has put aside, and how to remove it; then all is well.
aside_is_told() {
    start_node 1
    wait_for 20 settled 1 1 || die "node 1 does not come back"
    says_aside() { ts 1 status 2>&1 >/dev/null | grep -o "rm -r $work/d1/aside-[^)]*" >"$work/command"; }
    wait_for 20 says_aside || fail "status does not name what was put aside: $(ts 1 status 2>&1)"
    ts 1 status >/dev/null 2>&1 && fail "status is well with something aside"
    # shellcheck source=/dev/null
    . "$work/command"
    says_aside && fail "status names it when it is gone: $(ts 1 status 2>&1 >/dev/null)"
    wait_for 20 is_well_once_acknowledged 1 || fail "not all is well when it is removed"
    stop_node 1
}

for n in 1 2 3; do head -c 100000 /dev/urandom >"$work/large$n"; done
prepare young
prepare old
row young CURRENT empty
row young MANIFEST half
aside_is_told
row young log gone 0
row old log middle 40
row old table half 20
row old table end
row young pack half 21
row old pack middle 62
row old DISK half
if [ -n "${TOYSTORE_LONG:-}" ]; then
    for how in start middle end half empty gone; do
        for age in young old; do
            for sort in CLUSTER FORMAT START db.synced CURRENT MANIFEST IDENTITY OPTIONS; do
                row "$age" $sort $how
            done
            row "$age" log $how 0
            case $how in half) lost=2 ;; empty | gone) lost=3 ;; *) lost=1 ;; esac
            row "$age" pack $how $(($([ "$age" = young ] && echo 23 || echo 63) - lost))
        done
        row old DISK $how
        for n in 1 2 3 4 5 6; do row old table$n $how 20; done
    done
fi
rm -rf "$work/d1"

# Node 1 misses a put that 2 and 3 acknowledge. All end; 3 comes back without what it had, 2 stays away.
forgets() { # HOW
    local gets=()
    start_node 1
    wait_for 20 settled 1 3 || die "$1: node 1 does not come back"
    ts 2 put k old || die "put"
    wait_for 20 stored_by_all || die "$1: not everybody has the first value"
    stop_node 3 # what it has goes to tables when it starts
    rm -rf "$work/saved"
    cp -a "$work/d3" "$work/saved"
    start_node 3
    wait_for 20 settled 3 3 || die "$1: node 3 does not come back"
    if [ "$1" = running ]; then
        rm -rf "$work/saved"
        cp -a "$work/d3" "$work/saved"
    fi
    stop_node 1
    ts 2 put k new || die "put without node 1"
    stop_node 2
    stop_node 3
    if [ "$1" != log ]; then
        rm -r "$work/d3"
        mv "$work/saved" "$work/d3"
    else
        rm "$work"/d3/db/*.log
    fi
    start_node 1 --seed "$(host 3)"
    start_node 3 --seed "$(host 1)"
    sees_two() { [ "$(ts 1 members --json | grep -o '"alive"' | wc -l)" -ge 2 ]; }
    wait_for 20 sees_two || fail "$1: node 1 does not see node 3"
    for i in 1 3; do
        timeout 4 toystore --node "$(host $i):3001" get k >"$work/said$i" 2>/dev/null &
        gets[i]=$!
    done
    for i in 1 3; do
        wait "${gets[i]}"
        ! grep -q old "$work/said$i" || fail "$1: node $i answers what was replaced"
    done
    start_node 2 --seed "$(host 1)"
    for i in 1 2 3; do wait_for 60 settled $i 3 || die "$1: node $i is not well again"; done
    for i in 1 2 3; do [ "$(ts $i get k)" = new ] || fail "$1: node $i has lost an acknowledged put"; done
    stop_node 1
}
stored_by_all() { ts 2 repair | grep -q '0 wait'; }
start_cluster 3
stop_node 1
forgets log
if [ -n "${TOYSTORE_LONG:-}" ]; then
    forgets older
    forgets running # copied while its node ran
fi
