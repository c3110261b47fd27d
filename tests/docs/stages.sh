#!/usr/bin/env bash
# stages.sh TOP: tests/run --all is the stages in turn. A stage, or a folder of system tests, runs alone and builds
# only what it needs. A bad argument fails before anything is built. All of this runs on a small project.
# shellcheck source=tests/docs/planned_project.sh
. "$(dirname "$0")/planned_project.sh"

make_planned_project "$1" <<'END'
lint lint
module unit
api unit,threads
decoder fuzz
seeds sim
links docs
itself runner
disk system disk
rollback system recovery
leaves system,leaks mount
editor system apps
mirror system mirror
release system upgrade
restores system accidents
reader system open_files
guest system kernels
machines_outages system machines
machines_timing system machines
machines_upgrade system machines
exports system machines
keys system s3
later system added_later
soak soak snapshots
pods containers containers
END

run 2 'the stages are: lint plain address ' tests/run --stage nothing
run 2 'the stages are: lint plain address ' tests/run --stage
run 2 'the folders are: system/accidents system/added_later system/apps system/containers system/disk ' tests/run system/nothing
run 2 'unit scenario sim fuzz docs system' tests/run nothing
run 2 'does not go with a folder' tests/run --stage plain system/s3
run 2 '--containers does not go with' tests/run --containers --stage plain
[ ! -e build ] || fail "a bad argument has started a build"

run 0 '2 passed, 0 failed' tests/run system/s3 system/disk/
ran 'plain/keys plain/disk'
built 'plain/keys plain/disk'

# Each stage alone. A folder that no stage names is in the last one.
declare -A tests_of=(
    [lint]='plain/lint'
    [plain]='plain/module plain/api plain/decoder plain/seeds plain/links plain/itself'
    [address]='sanitized/module sanitized/api sanitized/decoder sanitized/leaves'
    [address-sim]='sanitized/seeds'
    [threads]='threads/api'
    [libfuzzer]='libfuzzer/decoder'
    [system-cluster]='plain/disk'
    [system-repair]='plain/rollback'
    [system-mount]='plain/leaves'
    [system-apps]='plain/editor'
    [system-snapshots]='plain/mirror'
    [system-release]='plain/release'
    [system-accidents]='plain/restores'
    [system-open]='plain/reader'
    [system-kernels]='plain/guest'
    [machines-outages]='plain/machines_outages'
    [machines-timing]='plain/machines_timing'
    [machines-upgrade]='plain/machines_upgrade'
    [machines-other]='plain/exports'
    [system-other]='plain/keys plain/later'
)
mapfile -t stages < <(sed -n 's/^\([^# ]\+\) .*/\1/p' tests/stages.txt)
[ ${#stages[@]} = ${#tests_of[@]} ] || fail "tests/stages.txt has other stages: ${stages[*]}"
for stage in "${stages[@]}"; do
    find build -name '*.built' -delete
    run 0 ' passed, 0 failed' tests/run --strict --stage "$stage"
    ran "${tests_of[$stage]}"
    built "${tests_of[$stage]} $([ "$stage" != system-release ] || echo plain/releases)"
done

run 0 '4 passed, 0 failed' tests/run --machines --strict
ran 'plain/machines_outages plain/machines_timing plain/machines_upgrade plain/exports'

# A stage that fails does not stop the others, and repeats nothing.
PLAN_disk=1 run 1 '28 passed, 1 failed' tests/run --all --strict
ran "${tests_of[*]}"
[ "$(sed -n 's/^== stage \(.*\): tests$/\1/p' out | xargs)" = "${stages[*]}" ] || fail "--all has another order"
[ "$(tail -n 1 out)" = '28 passed, 1 failed' ] || fail "the totals are not the last line"

# A suite selects its tests in every stage, or in the given ones.
run 0 '3 passed, 0 failed' tests/run fuzz
ran 'plain/decoder sanitized/decoder libfuzzer/decoder'
run 0 '1 passed, 0 failed' tests/run --stage address fuzz
ran 'sanitized/decoder'
run 0 '16 passed, 0 failed' tests/run --long system
started 'disk rollback leaves editor mirror release restores reader guest machines machines machines exports keys later soak'
finish
