# shellcheck shell=bash
# Helpers for the tests that alternate between this build, $new, and the previous release, $old.
# An argument of the test names the protocol version of another release.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
here=$(realpath "$(dirname "$0")")
old=$("$here/build_release.sh" "$BUILD" "${1:-previous}") || exit
new=$work/new
mkdir "$new" "$work/bin"
ln -s "$BUILD"/fs/{toystored,mount.toystore,cli/toystore} "$new"
PATH=$work/bin:$PATH

# install_programs DIRECTORY: later commands, starts and handovers use these programs.
install_programs() { ln -sf "$1"/{toystored,mount.toystore,toystore} "$work/bin"; }
install_programs "$old"

# keep_old_protocol NODE: an idle mount of the previous release keeps its protocol version active.
keep_old_protocol() {
    MOUNT_TOYSTORE=$old/mount.toystore start_mount "idle$1" --seed "$(host "$1")" "${production_probes[@]}"
}

is_well() { wait_for 120 ts "$1" status --wait 10 || die "status at node $1 does not exit with 0"; }
