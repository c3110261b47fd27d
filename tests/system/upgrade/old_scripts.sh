#!/usr/bin/env bash
# old_scripts.sh PROTOCOL: runs the commands and recipes of that release's manual with its programs and with today's, and
# compares exit statuses, JSON keys and piped columns. Fails if the steps omit a command or option of that manual, or if a
# difference is not in old_scripts/accepted.txt. With KEEP=DIR, the results stay there.
set -u
here=$(realpath "$(dirname "$0")")
protocol=${1:?usage: old_scripts.sh PROTOCOL}
old=$("$here/build_release.sh" "${BUILD:?}" "$protocol") || exit
top=$(realpath "$here/../../..")
results=${KEEP:-$(mktemp -d)}
[ -n "${KEEP:-}" ] || trap 'rm -rf "$results"' EXIT
mkdir -p "$results"/{source,old,new}
release=${old%/bin}
git -C "$top" archive "${release##*-}" man fs | tar -x -C "$results/source" || exit

export protocol released_programs=$old manual=$results/source/man
run() { # old|new SOURCE PROGRAM_PATH
    results=$results/$1 service=$2/fs/service programs=$3 bash "$here/old_scripts/steps.sh" >"$results/$1.log" 2>&1 && return
    echo "FAIL: the steps stop with the $1 programs:"
    tail -n 60 "$results/$1.log"
    return 1
}
run old "$results/source" "$old" &
run new "$top" "$BUILD/fs:$BUILD/fs/cli"
status=$?
wait $! && [ $status = 0 ] || exit 1
python3 -B "$here/old_scripts/manual.py" uncovered "$manual" "$results/old/calls" || status=1
python3 -B "$here/old_scripts/compare.py" "$protocol" "$results"/{old,new} "$here/differences.md" || status=1
exit $status
