# shellcheck shell=bash
# Shared by the tests that delete on full disks. Each node has a small disk of its own, S3 and HTTP.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../trees/lib.sh"

start_small_node() { start_s3_node "$1" --http "$(host "$1"):8001" "${production_probes[@]}" "${@:2}"; }

start_small_cluster() { # COUNT
    local i
    for ((i = 1; i <= $1; i++)); do
        mkdir "$work/d$i"
        mount -t tmpfs -o "size=${disk_mib:-128}m" tmpfs "$work/d$i" || die "no tmpfs"
        start_small_node "$i" --partitions 16
        wait_for 60 settled "$i" "$i" || die "node $i is not in the layout"
    done
    wait_for 60 settled 1 "$1" || die "the layout does not settle"
    use_new_key admin
    start_mount m --seed "$(host 1)" "${production_probes[@]}"
}

# Whether db.reserve has its 4 MiB, or all that is free. What it has lent out could be taken.
has_no_loan() { # I
    (($(stat -c %b "$work/d$1/db.reserve") >= 8192 || $(df --output=avail -k "$work/d$1" | tail -n 1) < 160))
}
# fill I...: another program takes all that is free on these nodes' disks.
fill() {
    local i
    for i; do
        ! [ "${pid_of[$i]:-}" ] || wait_for 30 has_no_loan "$i" || die "node $i keeps no space allocated"
        cat /dev/zero >>"$work/d$i/filler" 2>/dev/null
    done
    return 0
}
has_free_mib() { [ "$(df --output=avail -B1M "$work/d$1" | tail -n 1)" -ge "$2" ]; } # I MIB

# make_victims TOP: files of each size for delete_victims, in directories whose records are not tiny.
make_victims() {
    local size way
    mkdir "$work/m/$1" "$work/m/$1"/{rm,rm-r,command,command-r,s3,http} || die "no directories"
    setfattr -n user.label -v "$(printf '%03000d' 0)" "$work/m/$1" || die "no extended attribute"
    for way in rm rm-r command command-r s3 http; do
        for size in 0 100 3000 30000 300000; do
            head -c $size /dev/urandom >"$work/m/$1/$way/$size" || die "no file"
        done
    done
    sync "$work/m/$1"/*/* "$work/m/$1"/* || die "the files are not stored"
}

# delete_victims TOP COMMAND...: deletes through every entry point. COMMAND runs before each.
delete_victims() {
    local top=$1 size
    shift
    for size in 0 100 3000 30000 300000; do
        "$@"
        rm "$work/m/$top/rm/$size" || die "$top: rm of $size bytes"
        toystore rm "$top/command/$size" || die "$top: toystore rm of $size bytes"
        s3 1 DELETE "/$top/s3/$size" || die "$top: S3 DELETE of $size bytes"
        curl -fsS -X DELETE "http://$(host 1):8001/$top/http/$size" || die "$top: HTTP DELETE of $size bytes"
    done
    "$@"
    toystore rm -r "$top/command-r" || die "$top: toystore rm -r"
    "$@"
    rm -r "${work:?}/m/$top" || die "$top: rm -r"
}
