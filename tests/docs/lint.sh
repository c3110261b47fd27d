#!/usr/bin/env bash
# lint.sh TOP BUILD [--quick]: runs shellcheck, clang-format and clang-tidy on the files that were added after
# the first release, and flake8 on the Python files that were added after 0.2.0. A file that was only moved counts as
# old. Without the git history the test is skipped.
# With --quick, clang-tidy leaves out the static analyzer, and checks a file once even if several targets compile it.
# ShellCheck then does not follow `source`.
top=$1 build=$2 mode=${3:-} release=3154f3d python_release=1b805b21
cd "$top" || exit 1
git cat-file -e "$release^{commit}" 2>/dev/null || { echo "SKIP: this checkout has no history" && exit 77; }
for tool in shellcheck clang-format-22 clang-tidy-22 flake8; do
    command -v $tool >/dev/null || { echo "SKIP: $tool is not installed" && exit 77; }
done
# git does not recognize a file that was moved into a subfolder and has also changed much.
was_moved() { # FILE
    local name=${1##*/}
    case $1 in
    fs/core/chunks/*) set -- "fs/${1#fs/core/}" ;;
    fs/client/connection/*) set -- "fs/cli/${1#fs/client/}" ;;
    fs/embed/* | fs/daemon/*) set -- "node/${1#fs/}" ;;
    fs/cli/cmd/* | node/io/*/* | node/core/coord/*/* | node/options/* | node/startup/* | node/system/*) ;;
    tests/system/mount/*) name=mount_$name ;;
    tests/system/cli/* | tests/system/cluster/* | tests/system/disk/* | tests/system/entry_points/*) ;;
    tests/system/files/* | tests/system/lib/* | tests/system/platform/* | tests/system/upgrade/*) ;;
    *) return 1 ;;
    esac
    git cat-file -e "$release:${1%/*/*}/$name" 2>/dev/null
}
new=() sources=() scripts=()
while read -r file; do
    ! was_moved "$file" || continue
    [[ $file != *.[ch] ]] || new+=("$file")
    [[ $file != *.c ]] || sources+=("$file")
    if [[ $file == *.sh || $file == *.bash ]] || head -n 1 "$file" | grep -aqE '^#!.*[/ ](ba)?sh\b'; then
        scripts+=("$file")
    fi
done < <(git diff --name-only --diff-filter=A -M -l 0 "$release")
python=()
while read -r file; do
    if [[ $file == *.py ]] || head -n 1 "$file" | grep -aq '^#!.*python'; then
        python+=("$file")
    fi
done < <(git diff --name-only --diff-filter=A -M -l 0 "$python_release")

tidy=(--quiet --extra-arg=-Wno-unknown-warning-option) # gcc has warnings that clang does not know
shell_options=()
files_per_call=1 # the analyzer takes long, and unevenly so
if [ "$mode" = --quick ]; then
    database=$(mktemp -d) || exit 1
    trap 'rm -rf "$database"' EXIT
    # The product comes before the tests, so the first command of a file is the one that users run.
    python3 -c '
import json, sys
first = {}
for command in json.load(sys.stdin):
    first.setdefault(command["file"], command)
json.dump(list(first.values()), sys.stdout)' <"$build/compile_commands.json" >"$database/compile_commands.json" || exit 1
    # The compiler's warning replaces a check that takes a third of the time.
    tidy+=(-p "$database" '--checks=-clang-analyzer-*,-bugprone-reserved-identifier,clang-diagnostic-reserved-*')
    tidy+=(--extra-arg={-Wreserved-identifier,-Wno-error=reserved-identifier})
    files_per_call=16
    # Reading the tests' library again for each script takes over ten times as long. Without it, the script's
    # variables seem to be unassigned (SC2153, SC2154) or unused (SC2034), and its arrays indexed (SC2004).
    shell_options=(--norc "--exclude=$(sed -n 's/^disable=//p' .shellcheckrc | tr '\n' ,)SC1090,SC1091,SC2004,SC2034,SC2153,SC2154")
elif [ -n "${TOYSTORE_LONG:-}" ]; then
    tidy+=(-p "$build")
else
    # The analyzer follows fewer paths than it would by default, which takes a fifth of the time.
    tidy+=(-p "$build" --extra-arg={-Xclang,-analyzer-config,-Xclang,max-nodes=20000})
fi

status=0
printf '%s\0' "${scripts[@]}" | xargs -0 -P "$(nproc)" -n 1 shellcheck "${shell_options[@]}" || status=1
flake8 "${python[@]}" || status=1
clang-format-22 --dry-run -Werror "${new[@]}" || status=1
printf '%s\0' "${sources[@]}" | xargs -0 -P "$(nproc)" -n $files_per_call clang-tidy-22 "${tidy[@]}" 2>/dev/null || status=1
exit $status
