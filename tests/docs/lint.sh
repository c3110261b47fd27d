#!/usr/bin/env bash
# lint.sh TOP BUILD: runs shellcheck, clang-format and clang-tidy on the files that were added after the
# first release. A file that was only moved counts as old. Without the git history the test is skipped.
top=$1 build=$2 release=3154f3d
cd "$top" || exit 1
git cat-file -e "$release^{commit}" 2>/dev/null || { echo "SKIP: this checkout has no history" && exit 77; }
for tool in shellcheck clang-format clang-tidy; do
    command -v $tool >/dev/null || { echo "SKIP: $tool is not installed" && exit 77; }
done
# Use only the CPU time that other tests leave. The kernel may schedule each session as a group.
renice -n 19 $$ >/dev/null
read -r _ _ _ _ _ session _ </proc/$$/stat
[ "$session" != $$ ] || [ ! -w /proc/self/autogroup ] || echo 19 >/proc/self/autogroup
# git does not recognize a file that was moved into a subfolder and has also changed much.
was_moved() { # FILE
    local name=${1##*/}
    case $1 in
    fs/core/chunks/*) set -- "fs/${1#fs/core/}" ;;
    fs/cli/cmd/* | fs/cli/client/* | node/io/*/* | node/core/coord/*/*) ;;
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
printf '%s\0' "${scripts[@]}" | xargs -0 -P 2 -n 16 shellcheck || exit 1
clang-format --dry-run -Werror "${new[@]}" || exit 1
# The analyzer follows fewer paths than it would by default, which takes a fifth of the time.
search=(--extra-arg=-Xclang --extra-arg=-analyzer-config --extra-arg=-Xclang --extra-arg=max-nodes=20000)
[ -z "${TOYSTORE_LONG:-}" ] || search=()
# gcc has warnings that clang does not know. One file at a time: of a second one, clang-tidy 14 says
# that its va_list is not initialized.
printf '%s\0' "${sources[@]}" | xargs -0 -P 2 -n 1 \
    clang-tidy -p "$build" --quiet ${search[@]+"${search[@]}"} --extra-arg=-Wno-unknown-warning-option 2>/dev/null
