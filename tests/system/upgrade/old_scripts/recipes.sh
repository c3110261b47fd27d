# shellcheck shell=bash
# The examples of the release's man pages, on the clusters of commands.sh.
# shellcheck disable=SC2016,SC2154 # the steps expand their own variables, and record.sh sets the others
mkdir -p found week "$work"/{tmp,var/lib/toystore,var/backups/toystore/2026-W52}
python3 -B "$here/manual.py" recipes "$manual" found || die "cannot read the recipes"
echo image >disk.img
files=(docs/report.txt report.txt etc/app.conf photos/2026/cat.jpg photos/cat.jpg secrets/db-password "my photos/a" home/alice/a
    archive/video/a vm/a)
for file in "${files[@]}"; do toystore put "$file" text; done
since 3 && toystore backup "$work/var/backups/toystore/2026-W52/1.tar" && cp "$work"/var/backups/toystore/*/1.tar FOUND.tar

for file in found/*; do
    if since 5; then
        grep -q 'snapshot before-upgrade' "$file" && toystore snapshot --release before-upgrade
        grep -qE 'before-upgrade|undelete' "$file" && ! grep -q 'snapshot before-upgrade' "$file" && toystore snapshot before-upgrade
        grep -q undelete "$file" && rm -rf "$toy"/{docs/report.txt,photos/2026}
        grep -q -- --forget "$file" && toystore rm secrets/db-password
    fi
    if grep -q 'backup - --index' "$file"; then
        # The recipe for pipes must give incremental archives, night after night.
        toystore backup 1.tar --index index
        for day in 1 2 3; do toystore put "day$day" text && recipe "$file"; done
        exact 'tar -tf 2.tar | grep ^day | sort # the third night of the recipe for pipes'
    else
        recipe "$file"
    fi
    ! grep -qE 'undelete|--forget' "$file" || for name in "${files[@]}"; do toystore put "$name" text; done
done
end_mount ../mnt/toy
end_nodes 1 11
