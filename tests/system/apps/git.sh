#!/usr/bin/env bash
# git.sh [DIR]: repositories that are cloned, changed, packed, rebased and checked by git itself, and
# are clean on another mount, too.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/programs.sh"
export HOME=$work GIT_CONFIG_NOSYSTEM=1 GIT_CONFIG_GLOBAL=$work/gitconfig
export GIT_AUTHOR_DATE="2001-02-03 04:05:06 +0000" GIT_COMMITTER_DATE="2001-02-03 04:05:06 +0000"
git config --global user.name tester
git config --global user.email tester@localhost
git config --global init.defaultBranch main
git config --global safe.directory '*'
git config --global gc.autoDetach false
commits=12
[ -z "${TOYSTORE_LONG:-}" ] || commits=300

# try WHAT COMMAND...: it says nothing and succeeds.
try() {
    local what=$1
    shift
    "$@" >"$work/output" 2>&1 && return
    fail "$what in $place: status $?: $(tail -n 5 "$work/output")"
    return 1
}

is() { # WHAT EXPECTED GOT
    [ "$3" = "$2" ] || fail "$1 in $place: '$3' instead of '$2'"
}

# A repository like many: text, a large file, an executable one, a link, directories.
make_source() { # DIR
    local i
    git init -q "$1"
    mkdir -p "$1/src/deep/er"
    head -c 400000 /dev/urandom >"$1/large"
    printf '#!/bin/sh\necho hi\n' >"$1/run" && chmod +x "$1/run"
    ln -s src/deep "$1/link"
    for ((i = 0; i < commits; i++)); do
        seq "$i" $((i * 40 + 200)) >"$1/src/file$((i % 7))"
        echo "$i" >"$1/src/deep/er/$i"
        git -C "$1" add -A && git -C "$1" commit -qm "change $i"
    done
}

clean() { # REPOSITORY
    is "git status of ${1##*/}" "" "$(git -C "$1" status --porcelain 2>&1)"
}

whole() { # REPOSITORY
    local said
    said=$(git -C "$1" fsck --strict --full 2>&1) || fail "git fsck of ${1##*/} in $place: $said"
    said=$(grep -v '^dangling' <<<"$said")
    is "git fsck of ${1##*/}" "" "$said"
}

work_in() { # DIR
    local a=$1/a tree=$1/tree
    place=$1
    try "git clone" git clone -q --no-local "$work/source" "$a"
    clean "$a"
    diff -r --no-dereference --exclude .git "$work/source" "$a" >"$work/output" ||
        fail "the files of a clone in $place: $(head -n 3 "$work/output")"

    # Two lines of work, one on top of the other.
    try "git switch" git -C "$a" switch -qc topic HEAD~5
    echo topic >"$a/topic" && try "git add" git -C "$a" add topic && try "git commit" git -C "$a" commit -qm topic
    echo more >>"$a/topic" && try "git commit -a" git -C "$a" commit -qam "more of it"
    try "git rebase" git -C "$a" rebase -q main
    is "commits on main after git rebase" 2 "$(git -C "$a" rev-list --count main..topic)"
    clean "$a"
    echo later >>"$a/topic" && echo new >"$a/untracked"
    try "git stash" git -C "$a" stash push -q --include-untracked
    clean "$a"
    try "git stash pop" git -C "$a" stash pop -q
    is "git stash pop" " M topic
?? untracked" "$(git -C "$a" status --porcelain)"
    try "git commit" git -C "$a" commit -qam later && rm "$a/untracked"

    try "git worktree add" git -C "$a" worktree add -q "$tree" main
    clean "$tree"
    echo there >"$tree/there" && git -C "$tree" add there && try "git commit in a worktree" git -C "$tree" commit -qm there
    try "git worktree remove" git -C "$a" worktree remove "$tree"
    [ ! -e "$tree" ] || fail "git worktree remove in $place leaves $(ls -A "$tree")"

    try "git merge" git -C "$a" merge -q main -m merged
    try "git repack" git -C "$a" repack -qad
    echo packed >"$a/packed" && git -C "$a" add packed && try "git commit" git -C "$a" commit -qm packed
    try "git gc" git -C "$a" gc -q --prune=now
    is "loose objects after git gc" 0 "$(git -C "$a" count-objects | awk '{print $1}')"
    whole "$a"
    clean "$a"
}

# The objects of a clone are hard links of those of the first repository, which then goes.
linked() { # DIR
    local a=$1/a b=$1/b object head
    place=$1
    try "git clone --local" git clone -q --local "$a" "$b" || return
    for object in "$b"/.git/objects/pack/*.pack; do
        is "links of ${object##*/} after git clone --local" 2 "$(stat -c %h "$object")"
    done
    head=$(git -C "$a" rev-parse HEAD)
    is "the head of a clone" "$head" "$(git -C "$b" rev-parse HEAD)"
    rm -rf "$a"
    whole "$b"
    clean "$b"
    echo pushed >"$b/pushed" && git -C "$b" add pushed && git -C "$b" commit -qm pushed
    try "git init --bare" git init -q --bare "$1/bare"
    try "git push" git -C "$b" push -q "$1/bare" HEAD:main
    whole "$1/bare"
}

make_source "$work/source"
if ! on_mounts; then
    work_in "$given"
    linked "$given"
    exit
fi
mount_alone
work_in "$work/alone"
linked "$work/alone"

mount_client
work_in "$work/client"
start_mount other --seed "$(host 2)"
place="another mount"
clean "$work/other/a"
whole "$work/other/a"
echo changed >>"$work/other/a/topic"
place="the first mount"
is "git status after a change elsewhere" " M topic" "$(git -C "$work/client/a" status --porcelain)"
git -C "$work/client/a" checkout -q topic
linked "$work/client"
place="another mount"
clean "$work/other/b"
true
