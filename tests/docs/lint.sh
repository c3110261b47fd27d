#!/usr/bin/env bash
# lint.sh TOP BUILD: runs shellcheck, clang-format and clang-tidy on the files that were added after the
# first release. A file that was only moved counts as old. Without the git history the test is skipped.
top=$1 build=$2 release=3154f3d
cd "$top" || exit 1
git cat-file -e "$release^{commit}" 2>/dev/null || exit 77
new=()
while read -r file; do
    # git does not recognize a file that was moved into a subfolder and has also changed much.
    case $file in
    fs/cli/cmd/* | fs/cli/client/* | node/io/*/* | node/core/coord/*/*)
        git cat-file -e "$release:${file%/*/*}/${file##*/}" 2>/dev/null && continue
        ;;
    esac
    new+=("$file")
done < <(git diff --name-only --diff-filter=A -M -l 0 "$release" -- '*.c' '*.h')
sources=()
for file in "${new[@]}"; do
    [[ $file == *.h ]] || sources+=("$file")
done
scripts=()
while read -r file; do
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
