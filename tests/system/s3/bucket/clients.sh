#!/usr/bin/env bash
# The AWS CLI, boto3, rclone, s3cmd and restic against three nodes and a mount, set up with the commands
# that man/s3.md prints. S3_CLIENTS may name a directory with other builds of them and their python3.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
guide=$here/../../../../man/s3.md

PATH=${S3_CLIENTS:-/usr/bin}:$PATH
for client in aws rclone s3cmd restic; do
    command -v "$client" >/dev/null || die "$client is not installed; see fs/packages"
done
# The clients see no settings of the user who runs the test.
for name in $(compgen -e | grep -iE '^(AWS_|RCLONE_|RESTIC_|S3CMD_|BOTO_|XDG_C)|_proxy$'); do
    unset "$name"
done
export HOME=$work/home AWS_EC2_METADATA_DISABLED=true AWS_PAGER='' RESTIC_PASSWORD=test
mkdir -p "$HOME" "$work/source/sub dir" "$work/out"

start_s3_cluster 3
start_mount toy --seed "$(host 1)"
photos=$work/toy/photos

endpoint() { echo "http://$(s3_address "$1")"; }

# from_guide HEADING NODE: prints the section's code, aimed at that node.
from_guide() {
    awk -v heading="### $1" '/^```/ { code = !code; next } !code && /^#/ { wanted = $0 == heading } wanted && code' \
        "$guide" | sed "s/host:9000/$(s3_address "$2")/g"
}

run() { "$@" >"$work/client.log" 2>&1 || die "$* fails with status $?: $(tail -n 12 "$work/client.log")"; }

follow() { # HEADING NODE
    from_guide "$@" >"$work/steps"
    [ -s "$work/steps" ] || die "man/s3.md has no commands for $1"
    run bash -e "$work/steps"
}

same() { diff -r "$1" "$2" >"$work/diff.log" 2>&1; }
arrives() { wait_for 30 same "$1" "$2" || fail "$2 differs from $1"; }
vanishes() { wait_for 30 test ! -e "$1" || fail "$1 is still there: $(find "$1" | head -n 5)"; }

# Every client splits `large` into parts.
cd "$work/source" || die "no source"
head -c 11M /dev/urandom >large
head -c 100K /dev/urandom >"sub dir/a+b & <c> %41 ü.jpg"
echo small >small.txt
: >empty
mkdir "$photos"
cp -r . "$photos/mounted" && sync "$photos/mounted/large"

use_new_key backup --below photos

test_aws() {
    follow "AWS CLI" 1
    arrives . "$photos/2026"
    run aws --endpoint-url "$(endpoint 2)" s3 sync --dryrun . s3://photos/2026
    [ ! -s "$work/client.log" ] || fail "a second sync would upload: $(cat "$work/client.log")"
    run aws --endpoint-url "$(endpoint 2)" s3 mv --recursive s3://photos/2026 s3://photos/moved
    vanishes "$photos/2026"
    run aws --endpoint-url "$(endpoint 3)" s3 sync s3://photos "$work/out/aws"
    same . "$work/out/aws/moved" || fail "aws downloads other files than it has uploaded and moved"
    same . "$work/out/aws/mounted" || fail "aws downloads other files than the mount has written"
    run aws --endpoint-url "$(endpoint 1)" s3 rm --recursive s3://photos/moved
    vanishes "$photos/moved"
}

test_boto3() {
    from_guide boto3 2 >"$work/guide.py"
    run python3 "$here/clients_boto3.py" "$work/guide.py" "$photos"
    vanishes "$photos/boto3"
}

test_rclone() {
    local parts=(--s3-upload-cutoff 5M --s3-chunk-size 5M --retries 1)
    follow rclone 3
    arrives . "$photos/2026"
    run rclone copy "${parts[@]}" . toy:photos/rclone
    arrives . "$photos/rclone"
    run rclone check . toy:photos/rclone
    grep -q "4 matching files" "$work/client.log" || fail "rclone check: $(cat "$work/client.log")"
    ! grep -q "could not be checked" "$work/client.log" || fail "rclone lacks the MD5 of its own uploads"
    run rclone copy --retries 1 --s3-endpoint "$(endpoint 1)" --s3-list-chunk 2 toy:photos "$work/out/rclone"
    same . "$work/out/rclone/rclone" || fail "rclone downloads other files than it has uploaded"
    same . "$work/out/rclone/mounted" || fail "rclone downloads other files than the mount has written"
    run rclone delete --retries 1 --exclude "/mounted/**" toy:photos
    vanishes "$photos/rclone"
    vanishes "$photos/2026"
}

test_s3cmd() {
    follow s3cmd 1
    arrives . "$photos/2026"
    run s3cmd put --multipart-chunk-size-mb 5 large s3://photos/2026/large
    mkdir "$work/out/s3cmd"
    run s3cmd --host "$(s3_address 2)" --host-bucket "$(s3_address 2)" sync s3://photos/ "$work/out/s3cmd/"
    ! grep WARNING "$work/client.log" || fail "s3cmd warns of its download"
    same . "$work/out/s3cmd/2026" || fail "s3cmd downloads other files than it has uploaded"
    same . "$work/out/s3cmd/mounted" || fail "s3cmd downloads other files than the mount has written"
    run s3cmd del --recursive s3://photos/2026/
    vanishes "$photos/2026"
}

# The repository is the same through S3 and through the mount.
test_restic() {
    follow restic 2
    run restic --no-cache -r "$photos/restic" backup --host other "$photos/mounted/small.txt"
    run restic --no-cache -r "s3:$(endpoint 3)/photos/restic" restore latest --path "$PWD" --target "$work/out/restic"
    same . "$work/out/restic" || fail "restic restores other files than it has saved"
    run restic --no-cache -r "s3:$(endpoint 1)/photos/restic" forget --group-by '' --keep-last 1 --prune
    run restic --no-cache -r "s3:$(endpoint 2)/photos/restic" check --read-data
    pruned() { [ -z "$(find "$photos/restic/data" -type f -size +1M)" ]; }
    wait_for 30 pruned || fail "restic has not removed the data of the forgotten snapshot"
}

test_aws
test_boto3
test_rclone
test_s3cmd
test_restic

# Removing everything that is listed empties the bucket, also of the directories that the mount has made.
use_new_key owner
run aws --endpoint-url "$(endpoint 3)" s3 rb --force s3://photos
vanishes "$photos"
