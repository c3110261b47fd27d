# shellcheck shell=bash disable=SC2034,SC2154 # shares variables with the script that sources it
# rows.sh: what tests/bench/run measures, and the table that it prints.
#
# A row: what it is | unit | its figures. A figure in s, KB or MiB is better when it is smaller.
tree_change_rows=(
    "rsync -a of those headers|s|rsync"
    "chmod -R of them|s|chmod"
    "tar -x over them|s|tar-over"
    "git checkout that changes them all|s|checkout"
)
all_rows=(
    "files of 4 KiB: create, 1 and 8 threads|/s|create,1 create,8"
    "stat|/s|stat,1 stat,8"
    "open, read, close|/s|read,1 read,8"
    "unlink|/s|unlink,1 unlink,8"
    "a large file: write and fsync, read cold|MiB/s|write-seq,1 read-seq,1"
    "that file, written once more|MiB/s|write-again,1"
    "4 KiB of it at random: write and fsync, read|/s|sync-random,1 read-random,1"
    "bytes sent for that write|KB|sync-bytes"
    "Linux' headers: tar -x, git clone, rm -rf|s|tar clone tree-remove"
    "${tree_change_rows[@]}"
    "a large directory: create, ls -l, rm -r|s|dir-create dir-list dir-remove"
    "that directory, renamed|/s|dir-move"
    "20 git commits|s|commits"
    "2000 lines, appended to a file one by one|s|lines"
    "1 KiB: Put, Get, one after the other|/s|rpc-put,1 rpc-get,1"
    "1 KiB: Put, Get, 16 in flight|/s|rpc-put,16 rpc-get,16"
    "memory: idle node, mount that has looked at many files|MiB|memory-node memory-files"
)
headline_rows=(
    "create files of 4 KiB|/s|create,1"
    "open, read and close them|/s|read,1"
    "write a large file, read it cold|MiB/s|write-seq,1 read-seq,1"
    "git clone of Linux' headers|s|clone"
    "Put, Get of 1 KiB, 16 in flight|/s|rpc-put,16 rpc-get,16"
)
changes_rows=(
    "create many empty files in one directory|s|dir-create"
    "tar -x of Linux' headers|s|tar"
    "${tree_change_rows[@]}"
    "unlink files of 4 KiB|/s|unlink,1"
    "rm -rf of those headers|s|tree-remove"
    "write 4 KiB in a large file, and fsync|/s|sync-random,1"
    "bytes sent for that write|KB|sync-bytes"
)

choose_rows() { # [FIGURE...]: leaves the rows that have one of them
    local row name kept=()
    figures=" "
    for row in "${rows[@]}"; do
        for name in "${@:-,}"; do
            [[ $# = 0 || " ${row##*|} " == *" $name "* ]] || continue
            kept+=("$row")
            figures+="${row##*|} "
            break
        done
    done
    for name; do
        [[ $figures == *" $name "* ]] || die "there is no figure $name"
    done
    rows=("${kept[@]}")
}

wanted() { # FIGURE...: is one of them to be printed?
    local name
    for name; do [[ $figures == *" $name "* ]] && return; done
    return 1
}

# ---- measuring: a step that fails is told, and leaves its figure out ----

limit=(timeout 600) # another store may hang
git=("${limit[@]}" env GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_SYSTEM=/dev/null git -c "safe.directory=*"
    -c user.name=bench -c user.email=bench@localhost -c init.defaultBranch=main)

broken() { # FIGURE
    fail "$column: $1 failed: $(tail -n 2 "$work/step.err")" >&2
    return 1
}

rate() { # FIGURE DIR OPERATION COUNT THREADS
    local found
    found=$("${limit[@]}" "$load" "$2" "$3" "$4" "$5" 2>"$work/step.err") || { broken "$1"; return; }
    note "$1" "$found"
}

timed() { # FIGURE COMMAND...: its seconds
    local name=$1 begin
    shift
    begin=$(now_ms)
    "$@" >/dev/null 2>"$work/step.err" || { broken "$name"; return; }
    note "$name" "$(awk -v ms=$(($(now_ms) - begin)) 'BEGIN { printf "%.3f", ms / 1000 }')"
}

small_files() { # DIR THREADS: writes $DIR/smallTHREADS
    local name
    mkdir "$1/small$2"
    rate "create,$2" "$1/small$2" create "$files" "$2" || return
    for name in stat read; do
        wanted "$name,$2" || continue
        sleep "$pause"
        rate "$name,$2" "$1/small$2" "$name" "$files" "$2" || return
    done
}

# ---- age: a new mount must learn the epochs, and a file costs more to change if a snapshot retains it ----

is_toystore() { [[ $subject =~ ^(one|three|delegate|secret)$ ]]; }
ask() {
    "${limit[@]}" toystore ${secret_file:+--secret-file "$secret_file"} --node "$rpc_host:3001" "$@" \
        >/dev/null 2>"$work/step.err"
}

# Takes a snapshot of DIR, the mount, and checks that it has the file DIR/retained.
take_snapshot() { # DIR
    is_toystore && [ "$snapshots" = 1 ] || return 0
    echo retained >"$1/retained"
    { ask snapshot bench && grep -q retained "$1/.toystore/at/bench/retained" 2>"$work/step.err"; } || broken snapshot
}

collect_tombstones() { # DIR
    is_toystore && [ "$aged" = 1 ] || return 0
    age_cluster "$rpc_host" "$1" $((entries / 2)) 2>"$work/step.err" || { broken "the collection of tombstones"; return; }
    mount_again "$subject"
}

turn_snapshots_off() {
    is_toystore && [ "$snapshots" = 0 ] || return 0
    ask config history off || broken --no-snapshots
}

# Memory that the machine has not used for a while may have to come from its host, page by page, at a
# tenth of the speed of memory (a virtual machine's ballooning). So every subject gets pages that were
# in use just now, more than three copies of the file take.
warm_memory() {
    local room=$(($(awk '/^MemAvailable/ {print $2}' /proc/meminfo) / 4096))
    room=$((room < 5 * mib ? room : 5 * mib))
    mkdir "$work/warm" && head -c "${room}M" /dev/zero >"$work/warm/bytes"
    rm -rf "$work/warm"
}

large_file() { # DIR: writes $DIR/large
    ! wanted write-seq,1 write-again,1 || warm_memory
    rate write-seq,1 "$1" write-seq "$mib" 1 || return
    sync
    wanted read-seq,1 write-again,1 || return 0
    mount_again "$subject"
    [ ! -w /proc/sys/vm/drop_caches ] || echo 3 >/proc/sys/vm/drop_caches
    rate read-seq,1 "$1" read-seq "$mib" 1
    ! wanted write-again,1 || rate write-again,1 "$1" write-seq "$mib" 1
}

before() { # OPERATION DIR: for as long, not measured
    "${limit[@]}" "$load" "$2" "$1" "$seconds" 1 >/dev/null 2>"$work/step.err" || broken "$1"
}

# Places of $DIR/large. Whoever reads knows some of them already, the servers all; and what was written
# without an fsync before is there to be looked through by each fsync.
random_places() { # DIR
    local sent
    mount_again "$subject"
    if wanted read-random,1; then
        before read-random "$1" || return
        rate read-random,1 "$1" read-random "$seconds" 1
    fi
    before write-random "$1" || return
    sleep "$pause" # the replication of those writes is not to be counted
    sent=$(bytes_sent)
    rate sync-random,1 "$1" sync-random "$seconds" 1 || return
    sent=$(($(bytes_sent) - sent))
    [[ $subject =~ ^(plain|never|default|one)$ ]] ||
        note sync-bytes "$(awk -v sent="$sent" -v rate="$last" -v s="$seconds" 'BEGIN { printf "%.1f", sent / (rate * s) / 1000 }')"
}

# By the client and all servers, with TCP/IP headers. Nothing else uses the loopback device, or the hosts' links.
bytes_sent() { awk '$1 ~ /^(lo|toh[0-9]+):$/ { sum += $2 } END { printf "%.0f\n", sum }' /proc/net/dev; }

make_tree() { # a tree of sources as a tar file, and as a repository
    [ ! -d "$work/tree" ] || return 0
    cp -r "$tree" "$work/tree" && tar -C "$work" -cf "$work/tree.tar" tree &&
        "${git[@]}" -C "$work/tree" init -q && "${git[@]}" -C "$work/tree" add -A &&
        "${git[@]}" -C "$work/tree" commit -qm tree ||
        die "no tree to copy"
}

make_changed_tree() { # a second version of each file, as a tar file and as a branch of another repository
    [ ! -d "$work/changed" ] || return 0
    make_tree
    "${git[@]}" clone -q "$work/tree" "$work/changed" && "${git[@]}" -C "$work/changed" checkout -q -b changed &&
        "${git[@]}" -C "$work/changed" ls-files -z | (cd "$work/changed" && xargs -0 sed -i '1i /* changed */') &&
        "${git[@]}" -C "$work/changed" commit -qam changed && "${git[@]}" -C "$work/changed" repack -adq &&
        tar -C "$work/changed" --exclude=.git -cf "$work/changed.tar" . ||
        die "no changed tree"
}

# Writes the trees that change_trees changes.
existing_trees() { # DIR
    local name
    make_changed_tree
    for name in chmod tar-over; do
        ! wanted $name || { mkdir "$1/$name" && "${limit[@]}" tar -C "$1/$name" -xf "$work/tree.tar"; } || return
    done
    ! wanted checkout || "${git[@]}" clone -q --no-hardlinks -b main "$work/changed" "$1/checkout"
} 2>"$work/step.err"

change_trees() { # DIR
    sleep "$pause"
    ! wanted chmod || timed chmod "${limit[@]}" chmod -R g+w "$1/chmod"
    ! wanted tar-over || timed tar-over "${limit[@]}" tar -C "$1/tar-over/tree" -xf "$work/changed.tar"
    ! wanted checkout || timed checkout "${git[@]}" -C "$1/checkout" checkout -q changed
}

source_tree() { # DIR: writes $DIR/tree
    make_tree
    ! wanted tar tree-remove || timed tar "${limit[@]}" tar -C "$1" -xf "$work/tree.tar"
    ! wanted clone || timed clone "${git[@]}" clone -q --no-hardlinks "$work/tree" "$1/clone"
    ! wanted rsync || timed rsync "${limit[@]}" rsync -a --exclude=.git "$work/tree/" "$1/rsync"
}

large_directory() { # DIR: writes $DIR/many/t0
    mkdir "$1/many"
    timed dir-create "${limit[@]}" "$load" "$1/many" touch "$entries" 1
    wanted dir-list dir-move || return 0
    sleep "$pause"
    timed dir-list "${limit[@]}" ls -l "$1/many/t0"
    rate dir-move "$1/many" move 100 1
}

removals() { # DIR: of what the functions above have written
    local threads
    sleep "$pause"
    for threads in 1 8; do
        ! wanted unlink,$threads || rate unlink,$threads "$1/small$threads" unlink "$files" $threads
    done
    ! wanted tree-remove || timed tree-remove "${limit[@]}" rm -rf "$1/tree"
    ! wanted dir-remove || timed dir-remove "${limit[@]}" rm -r "$1/many/t0"
}

twenty_commits() { # REPOSITORY
    local i
    for i in {1..20}; do
        echo "$i" >"$1/file$i"
        "${git[@]}" -C "$1" add . && "${git[@]}" -C "$1" commit -qm "$i" || return
    done
}

commits() { # DIR
    "${git[@]}" init -q "$1/repository" 2>"$work/step.err" || { broken commits; return; }
    timed commits twenty_commits "$1/repository"
    rm -rf "$1/repository"
}

append_lines() { # FILE
    local i
    for i in {1..2000}; do echo "line $i" >>"$1" || return; done
}

requests() { # to the subject, without its mount
    local inflight operation answer client=("$rpc" "$rpc_host" 3001) size=1024
    [ "$subject" != redis ] || client=("$BUILD/tests/bench/redis_load" 127.0.0.1 7001) size=
    sync # what the other rows have written
    for inflight in 1 16; do
        for operation in put get; do
            # shellcheck disable=SC2086 # redis_load knows one size
            answer=$(${within[client]:-} "${limit[@]}" "${client[@]}" $operation $((files * (inflight == 1 ? 1 : 15))) $inflight $size \
                2>"$work/step.err") || { broken "rpc-$operation,$inflight"; return; }
            note "rpc-$operation,$inflight" "$(json_number per_second <<<"$answer")"
        done
    done
}

# A storing node that has nothing to do and nothing stored.
node_memory() {
    case $subject in one) note memory-node "$(mib_of one)" ;; three) note memory-node "$(mib_of 1)" ;; esac
}
mib_of() { awk -v kb="$(resident_kb "$1")" 'BEGIN { printf "%.1f", kb / 1024 }'; }

# A mount that stores nothing, when it has looked at --lookups files.
mount_memory() { # DIR
    [ "$subject" = three ] || return 0
    "$rpc" "$rpc_host" 3001 put "$lookups" 16 1 known/ "$lookups" >/dev/null 2>"$work/step.err" &&
        mount_again three &&
        "${limit[@]}" find "$1/known" -size +1G >/dev/null 2>"$work/step.err" || { broken memory-files; return; }
    note memory-files "$(mib_of three)"
}

measure() { # SUBJECT DIR: what the rows want of it
    ! wanted memory-node || node_memory
    collect_tombstones "$2"
    turn_snapshots_off
    [ "$1" = redis ] || measure_directory "$2"
    case $1 in one | three | secret | redis) ! wanted rpc-{put,get},{1,16} || requests ;; esac
    ! wanted memory-files || mount_memory "$2"
}

measure_directory() { # DIR
    local threads
    for threads in 1 8; do
        ! wanted {create,stat,read,unlink},$threads || small_files "$1" $threads
    done
    ! wanted tar clone rsync tree-remove || source_tree "$1"
    ! wanted dir-{create,list,move,remove} || large_directory "$1"
    ! wanted {write,read}-seq,1 write-again,1 {sync,read}-random,1 sync-bytes || large_file "$1"
    ! wanted chmod tar-over checkout || existing_trees "$1" || broken "writing the trees"
    if wanted chmod tar-over checkout unlink,{1,8} {tree,dir}-remove sync-random,1 sync-bytes; then
        take_snapshot "$1"
        mount_again "$subject"
    fi
    ! wanted chmod tar-over checkout || change_trees "$1"
    ! wanted unlink,{1,8} {tree,dir}-remove || removals "$1"
    ! wanted {sync,read}-random,1 sync-bytes || random_places "$1"
    ! wanted commits || commits "$1"
    ! wanted lines || timed lines append_lines "$1/log"
}

# ---- the table ----

title_of() { # COLUMN
    case $1 in
    *-other) echo "$(title_of "${1%-other}"), other build" ;;
    delegate) echo "three, -o delegate" ;;
    never) echo "passthrough" ;;
    default) echo "passthrough, caching" ;;
    one) echo "one node" ;;
    three) echo "three nodes" ;;
    secret) echo "three, with a secret" ;;
    gluster) echo GlusterFS ;;
    moosefs) echo MooseFS ;;
    redis) echo Redis ;;
    *) echo "$1" ;;
    esac
}

cell() { # UNIT SUBJECT NAME...: its figures; with $base, how much better they are than that subject's
    local unit=$1 subject=$2 name value text=
    [ "${base:-}" != other ] || local base=$subject-other
    shift 2
    for name; do
        value=${figure[$subject,$name]:-}
        [ -z "${base:-}" ] || value="$value ${figure[$base,$name]:-}"
        text+="${text:+ / }$(awk -v unit="$unit" -v ratio="${base:-}" '
            !$1 || (ratio && !$2) { print "-"; exit }
            ratio { $1 = unit ~ /^(s|KB|MiB)$/ ? $2 / $1 : $1 / $2 }
            { printf($1 < 1000 ? "%.3g" : "%.0f", $1) }' <<<"$value")"
    done
    [[ $text == *[0-9]* ]] && echo "$text" || echo -
}

# Columns of equal width, as Markdown wants to be read.
align() {
    awk -F'|' '
        { for (i = 2; i < NF; i++) { cell[NR, i] = $i; if (length($i) > wide[i]) wide[i] = length($i) } }
        END {
            for (row = 1; row <= NR; row++) {
                for (i = 2; i < NF; i++) {
                    text = cell[row, i]
                    while (length(text) < wide[i]) text = text (row == 2 ? "-" : " ")
                    printf "|%s", text
                }
                print "|"
            }
        }'
}

print_rows() { # with $base, ratios to that subject
    local row what unit names subject line
    line="| "
    for subject in "${shown[@]}"; do line+="| $(title_of "$subject") "; done
    echo "$line|"
    sed 's/[^|]//g; s/|/|---/g; s/---$//' <<<"$line|"
    for row in "${rows[@]}"; do
        IFS='|' read -r what unit names <<<"$row"
        line=
        # shellcheck disable=SC2086
        for subject in "${shown[@]}"; do line+="| $(cell "$unit" "$subject" $names) "; done
        [[ -n ${base:-} && $line != *[0-9]* ]] || echo "| $what$([ -n "${base:-}" ] || echo ", $unit") $line|"
    done
}

# Prints the ratios of medians to BASE, a column or "other" for each subject's other build.
print_ratios() { # BASE TITLE
    local column shown=()
    for column in "${present[@]}"; do
        [[ $column = "$1" || $column = *-other || " ${present[*]} " != *" ${1/#other/$column-other} "* ]] || shown+=("$column")
    done
    [ ${#shown[@]} -gt 0 ] || return 0
    printf '\nHow many times better than %s:\n\n' "$2"
    base=$1 print_rows | align
}

print_table() {
    local shown=("${present[@]}")
    print_rows | align
    print_ratios never passthrough
    print_ratios moosefs MooseFS
    print_ratios other "the other build"
}
