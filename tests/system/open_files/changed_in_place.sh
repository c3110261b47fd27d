#!/usr/bin/env bash
# A second change in place frees data of the version that a mount has open. The file stays readable, also if it is then
# deleted by a process that has not changed it.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
start_store 1 "${production_probes[@]}"
add_mount other "${production_probes[@]}"
ways=(kept writer other command tree bucket)
for way in "${ways[@]}"; do make_files "$a/$way/$way".{read,map}; done
hold files "$b"/*/*
for mib in 0 2; do
    for file in "$a"/*/*; do
        head -c 1M /dev/zero | tr '\0' x | dd of="$file" bs=1M seek=$mib iflag=fullblock conv=notrunc status=none ||
            die "cannot change $file"
    done
    await_reclamation
done

rm "$a"/writer/* "$work"/other/other/* || die "rm fails"
ts 1 rm -r tree 2>>"$work/commands.log" || die "toystore rm -r fails"
for kind in read map; do
    ts 1 rm command/command.$kind && s3 1 DELETE /bucket/bucket.$kind || die "cannot delete the files"
done
await_reclamation
holders changed files
release files
rm -r "$a/kept"
await_chunks 0
