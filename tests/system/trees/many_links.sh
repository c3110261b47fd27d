#!/usr/bin/env bash
# cp -r and undelete need a constant number of requests for each name of a file with many hard links.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 1 --partitions 16
requests() { toystore status --json | json_number requests_served; }

plant_links() { # DIRECTORY NAMES
    python3 -c 'import sys, tarfile
with tarfile.open(fileobj=sys.stdout.buffer, mode="w|") as archive:
    archive.addfile(tarfile.TarInfo("0"))
    for number in range(1, int(sys.argv[1])):
        link = tarfile.TarInfo(str(number))
        link.type, link.linkname = tarfile.LNKTYPE, "0"
        archive.addfile(link)' "$2" | toystore restore - "$1" >/dev/null 2>&1 || die "$1 cannot be made"
}

costs_little() { # NAMES COMMAND...
    local before per_name
    before=$(requests)
    says 0 "" "${@:2}"
    per_name=$((($(requests) - before) / $1))
    echo "${*:2}: $per_name requests for each name"
    [ "$per_name" -le 40 ] || fail "${*:2} needs $per_name requests for each name"
}

for names in 60 240; do
    plant_links "links$names" $names
    costs_little $names cp -r "links$names" "copy$names"
    says 0 "" rm -r "copy$names"
    costs_little $names undelete "copy$names"
    [ "$(toystore ls "copy$names" | wc -l)" = $names ] || fail "undelete has not restored $names names"
done
