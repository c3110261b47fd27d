# shellcheck shell=bash
# manual_example PAGE TEXT: prints the first literal block of the man page that contains TEXT. Source it after lib.sh.
manual_example() {
    awk -v text="$2" '
        /^\.Ed/ && index(block, text) { printf "%s", block; found = 1; exit }
        /^\.Ed/ { inside = 0; block = "" }
        inside { block = block $0 "\n" }
        /^\.Bd -literal/ { inside = 1 }
        END { exit !found }' "${system_tests:?}/../../man/$1" || die "$1 has no example with '$2'" >&2
}
