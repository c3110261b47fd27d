# shellcheck shell=bash
# Sourced by tests that look into pack files.
bodies_script=$(realpath "$(dirname "${BASH_SOURCE[0]}")/bodies.py")

# bodies DIRECTORY...: one line for each body: FILE OFFSET SIZE HASH KEY.
bodies() { python3 -B "$bodies_script" "$@"; }
count_bodies() { bodies "$@" | wc -l; }
# contents DIRECTORY...: the hashes and keys of the bodies, which are the same on all replicas.
contents() { bodies "$@" | awk '{print $4, $5}' | sort; }

# postpone_scrub I: for a test in which the next command must be the first to find some damage. The
# scrub of the records would find it too, but it rests for 60 handoff intervals after a repair.
postpone_scrub() { ts "$1" repair >/dev/null || die "repair fails before any damage"; }

# damage_body LINE: changes eight bytes in the middle of a body.
damage_body() {
    local file offset size
    read -r file offset size _ <<<"$1"
    printf 'damaged!' | dd of="$file" bs=1 seek=$((offset + size / 2)) conv=notrunc status=none
}

# erase_body LINE: punches a hole where the body and its header were.
erase_body() {
    local file offset size
    read -r file offset size _ <<<"$1"
    fallocate --punch-hole --offset $((offset / 4096 * 4096)) --length "$size" "$file"
}
