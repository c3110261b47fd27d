#!/usr/bin/env bash
# What scripts do with the commands of the release $protocol; see ../old_scripts.sh. Each part starts its own clusters.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/upgrade/old_scripts/record.sh
. "$here/record.sh"
for part in daemons commands recipes upgrade membership; do
    mkdir "$work/$part" && cd "$work/$part" || die "no directory"
    # shellcheck source=/dev/null
    . "$here/$part.sh"
done
