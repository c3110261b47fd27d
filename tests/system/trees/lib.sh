# shellcheck shell=bash
# Shared by the tests of toystore rm -r and toystore cp. Node 1 is asked, unless a later --node names another.
trees_tests=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tests/system/s3/lib.sh
. "$trees_tests/../s3/lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$trees_tests/../cli/expect.sh"

toystore() { command toystore --node "$(host 1)" "$@"; }

# plant DIRECTORY: a tree with every kind of entry and of attribute, through a mount with -o acl.
plant() (
    set -e
    mkdir -p "$1/shared/empty" "$1/read-only"
    cd "$1"
    echo small >small
    : >empty
    head -c 3M /dev/urandom >large
    head -c 40K /dev/urandom >shared/medium
    echo x | dd of=sparse bs=1 seek=5G status=none
    echo kept >read-only/$'odd\nname'
    ln small shared/link
    ln large read-only/link
    ln -s ../small shared/symlink
    mkfifo fifo
    [ "$(wc -l </proc/self/uid_map) $(awk '{ print $3 }' /proc/self/uid_map)" = "1 1" ] || {
        chown -h 1000:1001 shared shared/medium shared/symlink
        setfacl -m u:1002:rw small
        setfacl -d -m g:1003:rx shared
    }
    setfattr -n user.colour -v red large empty shared
    chmod 4750 shared/medium
    chmod 2770 shared
    chmod 500 read-only
    touch -h -d '2001-02-03 04:05:06.789' small shared shared/symlink .
)

# describe DIRECTORY: all that a copy must keep. Without the sync, a mount shows times that it has yet to store.
describe() (
    cd "$1" || exit
    find . -type d,f -exec sync {} +
    find . -printf '%p %y %m %U:%G %l %T@\n' -type f -printf '%p %s %n\n' -size -1000000 -exec md5sum {} + | sort
    find . -type f -links +1 -printf '%i %p\n' | sort -k 2 | awk '!($1 in first) { first[$1] = $2 } { print $2, first[$1] }'
    find . ! -type l -print0 | sort -z | xargs -0 getfattr -d -m - -e hex
)

# grow PATH DIRECTORIES FILES [BYTES]: restores a tree with that many files in each directory.
grow() {
    python3 "$trees_tests/archive.py" "${@:2}" | toystore restore - "$1" >/dev/null 2>"$work/grow.log" ||
        die "$1 cannot be made"
}

trash_is_empty() { toystore status --json | python3 -c 'import json, sys; sys.exit(json.load(sys.stdin)["health"]["trash"] != [])'; }

# Waits for the nodes to free everything, and fails if a check then finds anything.
ends_clean() { # WHEN
    wait_for 240 trash_is_empty || fail "$1: the trash is not emptied"
    toystore check >"$work/check.log" 2>&1 || fail "$1: toystore check exits with $?"
}

# hook COMMAND PATTERN...: starts a new hook_relay.py, and sets $relay to its address. It relays to $upstream, or node 1.
relays=10
hook() {
    relays=$((relays + 1))
    relay=$(host $relays)
    env -C "$work" python3 "$trees_tests/hook_relay.py" "$relay" "${upstream:-$(host 1)}" "$@" >"$work/relay$relays.log" 2>&1 &
    pid_of[relay$relays]=$!
    wait_for 30 grep -q listening "$work/relay$relays.log" || die "the relay does not start"
}
