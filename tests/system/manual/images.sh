#!/usr/bin/env bash
# The operations guide: restoring one machine, and all machines, from disk images.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

data_of() { echo "$work/machine-$1/var/lib/toystore/node"; }

# take_image ADDRESS: like an image of a running machine, it has no clean shutdown.
take_image() {
    on "$1" systemctl kill toystored
    cp -a "$(data_of "$1")" "$work/image-$1"
    on "$1" systemctl start toystored
    wait_for 60 on "$1" toystore status || die "the node at $1 does not return"
}

restore_image() {
    on "$1" systemctl kill toystored
    find "$(data_of "$1")" -mindepth 1 -delete
    cp -a "$work/image-$1/." "$(data_of "$1")"
}

deploy
take_image 10.0.0.2
on 10.0.0.1 toystore put later yes || die "cannot put"
restore_image 10.0.0.2
follow operations.md "Restore one machine from an image"
[ "$(on 10.0.0.2 toystore get later)" = yes ] || fail "a write after the image is lost"
files_are_intact 10.0.0.2

on 10.0.0.1 umount /mnt/toy
take_image 10.0.0.1
head -c 700000 /dev/urandom >"$work/files/photos/2026/cat.jpg"
on 10.0.0.1 'toystore put photos/2026/cat.jpg < /run/work/files/photos/2026/cat.jpg' || die "cannot overwrite a file"
take_image 10.0.0.3
on 10.0.0.1 toystore put lost yes || die "cannot put"
for address in 10.0.0.1 10.0.0.2 10.0.0.3; do on "$address" systemctl kill toystored; done
for address in 10.0.0.1 10.0.0.2 10.0.0.3; do restore_image "$address"; done
follow operations.md "Restore all machines from images"
files_are_intact 10.0.0.2
on 10.0.0.1 toystore get lost 2>/dev/null && fail "the images were not restored"
lists_rollback() { [[ $(on 10.0.0.1 toystore losses) == *" outdated: "* ]]; }
wait_for 60 lists_rollback || fail "the rollback is not recorded as a loss"
