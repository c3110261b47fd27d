# shellcheck shell=bash
# The server of the guest recipes in toystore-exports(7): a node at 10.0.0.1, its store at /mnt/toy, and system
# directories that only this test sees.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/../lib/manual_example.sh"
. "$(dirname "$0")/../lib/keep_private.sh"
[ "$(awk '{ print $1 $2 }' /proc/self/uid_map)" = 00 ] || skip "only root can serve files as other users"

recipe() { manual_example toystore-exports.7 "$1"; }
host() { echo "10.0.0.$1"; }

mount -t tmpfs none /run && ip address add 10.0.0.1/32 dev lo || die "cannot set up the namespaces"
keep_private /mnt /srv
start_cluster 1 "${production_probes[@]}"
wait_for 20 ts 1 config retention none || die "config retention"
mkdir -p /mnt/toy && mount.toystore /mnt/toy --seed 10.0.0.1 || die "cannot mount"
mkdir -p /mnt/toy/projects/{staff,guest} && (
    cd /mnt/toy/projects && printf secret >staff/salaries && printf hello >guest/shared && chmod 666 guest/shared &&
        printf private >guest/private && chown 4711 guest/private && chmod 600 guest/private
) || die "cannot create the files"
