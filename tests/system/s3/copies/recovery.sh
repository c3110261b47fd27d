#!/usr/bin/env bash
# Root in a mount destroys a locked restic repository, and the commands of man/s3-recovery.md bring it
# back. S3_CLIENTS may name a directory with other builds of the clients.
top=$(realpath "$(dirname "$0")/../../../..")
# shellcheck source=tests/system/s3/lib.sh
. "$top/tests/system/s3/lib.sh"

PATH=${S3_CLIENTS:-/usr/bin}:$PATH
for client in aws rclone restic; do
    command -v "$client" >/dev/null || die "$client is not installed; see fs/packages"
done
for name in $(compgen -e | grep -iE '^(AWS_|RCLONE_|RESTIC_|BOTO_|XDG_C)|_proxy$'); do
    unset "$name"
done
export HOME=$work/home AWS_EC2_METADATA_DISABLED=true AWS_PAGER='' RESTIC_PASSWORD=test
mkdir -p "$HOME" "$work/source"
cd "$work" || die "no scratch directory"

start_s3_cluster 1 --partitions 16
start_mount toy --seed "$(host 1)"
repository=$work/toy/backups/restic

run() { "$@" >client.log 2>&1 || die "$* fails with status $?: $(tail -n 12 client.log)"; }
guide() { python3 "$top/tests/system/manual/guide.py" "$@"; }

# follow HEADING [TIME]: runs the section's commands.
follow() {
    local steps step
    steps=$(mktemp -d "$work/steps.XXXXXX")
    guide steps "$top/man/s3-recovery.md" "$1" "$steps" || die "cannot read the guide"
    for step in "$steps"/*.sh; do
        sed -i -e "s/host:9000/$(s3_address 1)/" -e "s/2026-12-24T03:00:00Z/${2:-}/" "$step"
        run bash -ex "$step"
        [ ! -e "${step%.sh}.expected" ] || guide check "${step%.sh}.expected" client.log || die "$step: $(cat client.log)"
    done
}

back_up() { run restic -r "s3:http://$(s3_address 1)/backups/restic" backup source; }
has_passed() { [ "$(date +%s)" -gt "$1" ]; }

# recovers WHEN: the guide gives exactly the repository and the files of the good time.
recovers() {
    rm -rf recovered restored
    follow "Restore an earlier state" "$(date -u -d "@$good" +%FT%TZ)"
    (cd recovered && find . -type f -exec md5sum {} + | sort) | diff good.sums - || fail "another repository $1"
    diff -r good restored/source || fail "other files $1"
}

# Overwrites each file in place, and gives it its old times.
encrypt() {
    local file
    for file in "$@"; do
        touch -r "$file" times
        head -c "$(stat -c %s "$file")" /dev/urandom | dd of="$file" conv=notrunc,fsync status=none || die "overwriting $file"
        touch -r times "$file"
    done
}

run rclone config create toy s3 provider=Other env_auth=true "endpoint=http://$(s3_address 1)"
follow "Lock the repository"
for round in 1 2 3; do
    head -c 2M /dev/urandom >"source/large$round"
    echo "round $round" >source/notes
    back_up
done
cp -r source good
run rclone copy toy:backups/restic before
(cd before && find . -type f -exec md5sum {} + | sort) >good.sums
good=$(($(date +%s) + 1))
wait_for 30 has_passed "$good" || die "the clock stands still"

# ---- a backup of encrypted files, and then every kind of damage to the repository
echo encrypted >source/notes
back_up
mapfile -t packs < <(cd before && find data -type f)
encrypt "$repository/config" "$repository/${packs[0]}"
mv "$repository/${packs[1]}" "$repository/${packs[1]}.locked"
cp -p "$repository/${packs[2]}" copy && encrypt copy && cp -p copy "$repository/new" &&
    mv "$repository/new" "$repository/${packs[2]}"
rm "$repository/${packs[3]}"
touch -d 2001-01-01 "$repository/${packs[4]}"
mv "$repository/keys" "$repository/keys.locked"
encrypt "$repository"/keys.locked/*
cp -a "$repository/index" "$repository/forged" && encrypt "$repository"/forged/*
mv "$repository/index" "$repository/index.old" && mv "$repository/forged" "$repository/index"
rm -r "$repository/snapshots"
echo pay >"$repository/snapshots" && echo pay >"$repository/README"
touch -d 2001-01-01 "$repository"/{snapshots,README,index,.}
recovers "after files were overwritten, renamed and deleted"

mv "$repository" "$repository.locked" || die "renaming the repository"
recovers "after the repository was renamed"

rm -rf "$work/toy/backups" 2>/dev/null && fail "the bucket was removed"
[ -z "$(ls -A "$work/toy/backups")" ] || fail "rm -rf has left files"
touch -d 2001-01-01 "$work/toy/backups"
recovers "after rm -rf"
