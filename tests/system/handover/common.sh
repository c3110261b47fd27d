# shellcheck shell=bash
# What the tests of the handover share. Their mounts are started from $installed, a symbolic link that a test can
# point at another executable, as an upgrade does.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
# shellcheck disable=SC2034
here=$(realpath "$(dirname "$0")")
installed=$work/bin/mount.toystore
export REAL=$BUILD/fs/mount.toystore MOUNT_TOYSTORE=$installed
mkdir "$work/bin"
install_executable() { ln -sfn "$1" "$installed"; }
install_executable "$REAL"

hand_over() { "$REAL" none "$work/$1" -o remount,restart; } # NAME

# install_script COMMANDS: installs an executable that passes the check, and runs these commands as the worker.
install_script() {
    # shellcheck disable=SC2016
    printf '#!/bin/bash\n[[ $TOYSTORE_HANDOVER == check* ]] && exec "$REAL" "$@"\n%s\n' "$1" >"$work/bin/script.new"
    chmod +x "$work/bin/script.new"
    mv "$work/bin/script.new" "$work/bin/script"
    install_executable "$work/bin/script"
}

# refused NAME PATTERN: a handover fails with that reason, and the mount goes on serving.
refused() {
    local said status
    said=$(hand_over "$1" 2>&1)
    status=$?
    [ $status = 32 ] && grep -qE -- "$2" <<<"$said" || fail "expected '$2', got status $status: $said"
    timeout 30 stat "$work/$1" >/dev/null || die "the mount does not serve after: $said"
}

# The process that serves a mount: the one that was started, or after a handover its child.
worker_of() { pgrep --parent "${pid_of[$1]}" --exact mount.toystore || echo "${pid_of[$1]}"; }

# hold_lock NAME FILE: a process, ${pid_of[holder]}, takes an exclusive lock and keeps it.
hold_lock() {
    rm -f "$work/held"
    (exec 9>>"$work/$1/$2" && flock 9 && touch "$work/held" && exec sleep 600) &
    pid_of['holder']=$!
    wait_for 20 test -e "$work/held" || die "cannot take a lock"
}

# unmount NAME: the process that was started ends with status 0.
unmount() {
    umount "$work/$1" || die "cannot unmount $1"
    wait "${pid_of[$1]}" || fail "$1 ends with status $?"
    unset "pid_of[$1]"
}
