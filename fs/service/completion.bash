# Bash completion for toystore, toystored and mount.toystore. Options and commands are read from the
# program's --help; keys, members and snapshots from the cluster.

_toystore_option_values() { # OPTION HELP: the values that the help lists as one|other
    sed -nE "s/^ *$1 ([a-z]+(\|[a-z]+)+) .*/\1/p" <<<"$2" | tr '|' ' '
}

# Sets `typed` to the words before the cursor. COMP_WORDS will not do, because bash splits it at colons.
_toystore_words() {
    local line=${COMP_LINE:0:COMP_POINT}
    read -ra typed <<<"$line"
    [[ $line != *[[:space:]] ]] || typed+=("")
}

# Sets `command`, `words` (the number of its operands so far) and `ask` (the options that select a node).
_toystore_parse() {
    local index
    command='' words=0 ask=()
    for ((index = 1; index < ${#typed[@]} - 1; index++)); do
        case ${typed[index]} in
        --node | --secret-file) ask+=("${typed[index]}" "${typed[++index]}") ;;
        --wait | --client | --below | --at | --to | --index | --only | --compress | --snapshots | --state | --bwlimit | --overwrite) ((index++)) ;;
        -*) ;;
        *) if [ -z "$command" ]; then command=${typed[index]}; else ((words++)); fi ;;
        esac
    done
}

# The timeout keeps a dead node from blocking the prompt.
_toystore_ask() { timeout 2 "$program" "${ask[@]}" "$@" 2>/dev/null </dev/null; }

_toystore_keys() { # WORD: the keys that begin with it, or local files if it is a local path
    case $1 in
    /* | ./* | ../* | \~*)
        _toystore_files "$1"
        return
        ;;
    esac
    local directory=
    [[ $1 != */* ]] || directory=${1%/*}/
    local name
    while IFS= read -r name; do
        [[ $directory$name != "$1"* ]] || COMPREPLY+=("$(printf %q "$directory$name")")
    done < <(_toystore_ask ls ${directory:+"${directory%/}"})
    [[ ${#COMPREPLY[@]} != 1 || ${COMPREPLY[0]} != */ ]] || compopt -o nospace 2>/dev/null
}

_toystore_members() {
    local names
    names=$(_toystore_ask --json members | grep -oE '"name": "[^"]*"[^}]*"storing": true' |
        sed -E 's/^"name": "([^"]*)".*/\1/')
    mapfile -t COMPREPLY < <(compgen -W "$names" -- "$1")
}

_toystore_snapshots() { # WORD FIELD: 1 for times and names, 2 for names only
    local word
    while read -r word; do
        [[ $word != "$1"* ]] || COMPREPLY+=("$word")
    done < <(_toystore_ask history | awk -v first="$2" '{ for (i = first; i <= NF; i++) print $i }')
}

_toystore_losses() { # WORD
    mapfile -t COMPREPLY < <(compgen -W "$(_toystore_ask losses | grep -oE '^[0-9]+')" -- "$1")
}

_toystore_files() {
    mapfile -t COMPREPLY < <(compgen -f -- "$1")
    compopt -o filenames 2>/dev/null
}

_toystore_arguments() { # WORD
    case $command-$words in
    -* | help-0) mapfile -t COMPREPLY < <(compgen -W "$(sed -nE 's/^  ([a-z]+) .*/\1/p' <<<"$help")" -- "$1") ;;
    get-0 | put-0 | rm-0 | ls-0 | du-0 | quota-0 | class-0 | stat-0 | locate-0 | locks-0) _toystore_keys "$1" ;;
    history-0 | undelete-0 | diff-1 | backup-1 | restore-1 | mirror-0 | receive-0) _toystore_keys "$1" ;;
    losses-0) [[ " ${typed[*]} " != *" --acknowledge "* ]] || _toystore_losses "$1" ;;
    snapshot-0) [[ " ${typed[*]} " != *" --release "* ]] || _toystore_snapshots "$1" 2 ;;
    diff-0) _toystore_snapshots "$1" 1 ;;
    backup-0 | restore-0 | report-0) _toystore_files "$1" ;;
    mirror-1) mapfile -t COMPREPLY < <(compgen -c -- "$1") ;;
    class-1) mapfile -t COMPREPLY < <(compgen -W "coded copies none" -- "$1") ;;
    key-0) mapfile -t COMPREPLY < <(compgen -W "add ls rm" -- "$1") ;;
    disks-0) mapfile -t COMPREPLY < <(compgen -W drain -- "$1") ;;
    remove-0 | replace-[01] | disks-1) _toystore_members "$1" ;;
    config-0) mapfile -t COMPREPLY < <(compgen -W "$(_toystore_ask config | sed 's/ .*//')" -- "$1") ;;
    config-1)
        case " ${typed[*]} " in
        *" history "*) mapfile -t COMPREPLY < <(compgen -W "on off" -- "$1") ;;
        *" quorum "*) mapfile -t COMPREPLY < <(compgen -W "strict sloppy" -- "$1") ;;
        esac
        ;;
    esac
}

# The mount options that the help lists for -o. WORD may hold several, separated by commas.
_toystore_mount_options() { # WORD HELP
    local before=${1%"${1##*,}"} words
    words=$(sed -n '/^  -o /,/name=value/ { s/^  -o//; s/, and the node.*//; s/,/\n/gp }' <<<"$2" |
        sed -nE 's/ *\([^)]*\)//; s/=[A-Z]+/=/; s/^ *([^ ]+)$/\1/p' |
        awk -F'[=|]' 'NF < 3 { print; next } { for (i = 2; i <= NF; i++) print $1 "=" $i }')
    mapfile -t COMPREPLY < <(compgen -P "$before" -W "$words" -- "${1##*,}")
    compopt -o nospace 2>/dev/null
}

_toystore() {
    local program=$1 word=$2 before=$3 help command words typed ask
    COMPREPLY=()
    _toystore_words
    help=$("$program" --help 2>/dev/null) || return 0
    if [ "${program##*/}" = toystore ]; then
        _toystore_parse
        # The options of a command are in its own help.
        [ -z "$command" ] || help+=$'\n'$("$program" help "$command" 2>/dev/null | grep '^  -')
    fi
    case $before in
    --at | --to)
        _toystore_snapshots "$word" 1
        return 0
        ;;
    --config | --secret-file | --index | --state)
        _toystore_files "$word"
        return 0
        ;;
    -o)
        _toystore_mount_options "$word" "$help"
        return 0
        ;;
    --below)
        _toystore_keys "$word"
        return 0
        ;;
    --acknowledge) ;; # the NUMBER of losses is an operand
    --data | --client)
        mapfile -t COMPREPLY < <(compgen -d -- "$word")
        compopt -o filenames 2>/dev/null
        return 0
        ;;
    --*)
        local values
        values=$(_toystore_option_values "$before" "$help")
        if [ -n "$values" ]; then
            mapfile -t COMPREPLY < <(compgen -W "$values" -- "$word")
            return 0
        fi
        # The option takes a free value, which the help shows in capitals.
        grep -qE -- "(^ *|\[)$before [A-Z]" <<<"$help" && return 0
        ;;
    esac
    if [[ $word == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(grep -oE -- '--[a-z][a-z0-9]*(-[a-z]+)*' <<<"$help" | sort -u)" -- "$word")
        return 0
    fi
    case ${program##*/} in
    mount.toystore)
        mapfile -t COMPREPLY < <(compgen -d -- "$word")
        compopt -o filenames 2>/dev/null
        ;;
    toystore)
        _toystore_arguments "${typed[-1]}"
        # bash replaces only the text after the last colon.
        [[ ${typed[-1]} != *:* ]] || COMPREPLY=("${COMPREPLY[@]#"${typed[-1]%:*}:"}")
        ;;
    esac
}

complete -F _toystore toystore toystored mount.toystore
