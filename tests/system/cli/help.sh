#!/usr/bin/env bash
# Help and usage errors of toystore(1), without a node: every command has help whose examples parse,
# the man page has every command and option, and mistyped words get a suggestion.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
page=$(realpath "$(dirname "$0")/../../../man/toystore.1")
cd "$work" || exit
touch disk.img

(umask 077 && toystore secret >key)
commands=$(toystore --help | sed -nE 's/^  ([a-z]+) .*/\1/p')
[ "$(wc -w <<<"$commands")" -ge 25 ] || die "--help lists only: $commands"
[ "$(toystore help)" = "$(toystore --help)" ] || fail "help and --help differ"
for command in $commands; do
    help=$(toystore help "$command") || fail "help $command: status $?"
    [[ $help = "usage: toystore $command"* ]] || fail "help $command: $help"
    [ "$(toystore "$command" --help)" = "$help" ] || fail "$command --help differs from help $command"
    grep -qE "^\.It Cm $command( |$)" "$page" || fail "toystore.1 lacks $command"

    synopsis=$(head -n 1 <<<"$help" | grep -oE -- '[[ ]--?[a-z][a-z-]*' | tr -d '[ ' | sort -u)
    options=$(sed -nE 's/^  (--?[a-z-]+) .*/\1/p' <<<"$help" | sort)
    [ "$synopsis" = "$options" ] || fail "$command: the synopsis has '$synopsis', the list '$options'"
    for option in $options; do
        grep -E "^\.It Cm $command " "$page" | grep -qE "Fl ${option#-}( |$)" ||
            fail "toystore.1 lacks $command $option"
    done

    grep -q "^  toystore .*$command" <<<"$help" || fail "$command has no example"
    # No node is running, so a valid command line ends with status 3 if it needs one.
    while read -r _ example; do
        example=${example/--wait 600/--wait 0}
        eval "toystore --secret-file key ${example/--node node3/}" >/dev/null 2>error </dev/null
        [[ $? = [03] ]] || fail "the example '$example' is invalid: $(cat error)"
    done < <(grep '^  toystore ' <<<"$help")
done

says 2 'Did you mean "status"?' stauts
says 2 'Did you mean "history"?' snapshots
says 2 'Did you mean "undelete"?' help undel
says 2 'Did you mean "ls"?' LS
says 2 'Did you mean "leave"?' decommission
says 2 'Did you mean "--force"?' remove n1 --froce
says 2 'Did you mean "--no-follow" or "--no-snapshot" or "--no-wait"?' --no- status
[[ $(toystore xylophone 2>&1) != *"Did you mean"* ]] || fail "a word like no command gets a suggestion"
says 2 "usage: toystore put [--no-follow] KEY [VALUE]" put
says 2 "du: too many arguments" du one two
says 2 "get has no option --force" get --force key
says 2 "--at needs a value" ls --at
says 2 "put -- before" put key -5
says 2 "exclude each other" backup --live --at 2h file
says 2 "number of seconds" status --wait soon
toystore --help >/dev/full 2>error && fail "a failed write to standard output is reported as success"
exit 0
