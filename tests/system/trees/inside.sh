#!/usr/bin/env bash
# A process whose working directory is in a removed tree cannot put a name there, but can still take one out.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 1 --partitions 16
start_mount m --seed "$(host 1)"
start_mount other --seed "$(host 1)"
m=$work/m

enter() { mkdir -p "$m/$1" && cd "$m/$1" && echo kept >kept && echo outside >"$m/outside" || die "no $1"; }

# refuses_names TREE: tries the working directory after TREE is detached, and before anything is deleted.
refuses_names() {
    local try
    mkfifo "$work/$1.go"
    hook "touch $work/$1.paused; cat $work/$1.go" '*/trash' .toystore/config/trash
    toystore --node "$relay" rm -r "/$1" 2>"$work/rm.log" &
    wait_for 60 test -e "$work/$1.paused" || die "rm -r does not pause"
    for try in 'echo x >new' 'touch new' 'mkdir new' 'ln -s x new' 'mkfifo new' "ln $m/outside new" \
        "mv $m/outside new" "mv $m/outside kept"; do
        (eval "$try") 2>/dev/null && fail "in $1, $try succeeds"
    done
    [ "$(ls)" = kept ] && mv kept "$m/saved" || fail "in $1, a file cannot be saved"
    : >"$work/$1.go"
    wait $! || fail "rm -r $1: $(cat "$work/rm.log")"
    [ "$(cat "$m/outside" "$m/saved" | xargs)" = "outside kept" ] || fail "$1: a file is lost"
    cd "$work" && rm -f "$m/saved"
}

enter top
refuses_names top
enter deep/a/b/c
refuses_names deep

# Another mount has moved the directory into one that this mount has never seen.
enter moved/a
mkdir -p "$work/other/unseen/a/b" && mv "$work/other/moved" "$work/other/unseen/a/b/" || die "no move"
touch allowed && rm allowed || fail "a create fails in a directory that was only moved"
refuses_names unseen

# The directory has left the tree in time.
enter left/a
mv "$work/other/left/a" "$work/other/a" || die "no move"
says 0 "removed" rm -r --no-wait /left
echo text >new || fail "a create fails outside the removed tree"
prints text get /a/new
cd "$work" || die "no scratch directory"
ends_clean "in the end"
