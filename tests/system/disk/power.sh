# shellcheck shell=bash
# Power cuts: each node runs with lib/faults.c, and power_loss.py then removes what was not synced.
# The test sets $seed. It is skipped if the file system has no extended attributes.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
touch "$work/probe"
python3 -c "import os, sys; os.setxattr(sys.argv[1], 'user.synced', b'0')" "$work/probe" 2>/dev/null ||
    skip "the temporary directory has no extended attributes"

start_powered() { # I [OPTION...]
    FAULTS_POWER=1 FAULTS_DIRECTORY=$work/d$1 FAULTS_FILE=$work/fault$1 \
        LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node "$@"
}

# Nodes that start from now on see another boot id.
new_boot() {
    cat /proc/sys/kernel/random/uuid >"$work/boot_id"
    umount /proc/sys/kernel/random/boot_id 2>/dev/null
    mount --bind "$work/boot_id" /proc/sys/kernel/random/boot_id || die "no boot id"
}

lose_power() { # I...: also of nodes that were killed before
    local i
    for i in "$@"; do [ -z "${pid_of[$i]:-}" ] || kill -9 "${pid_of[$i]}"; done
    for i in "$@"; do
        [ -z "${pid_of[$i]:-}" ] || wait "${pid_of[$i]}"
        unset "pid_of[$i]"
    done 2>/dev/null
    python3 -B "$(dirname "${BASH_SOURCE[0]}")/power_loss.py" "$seed" "${@/#/$work/d}"
    seed=$((seed + 1))
    new_boot
}
