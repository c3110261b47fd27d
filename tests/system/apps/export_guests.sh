# shellcheck shell=bash
# The server of the guest recipes in toystore-exports(7): a node at 10.0.0.1, its store at /mnt/toy, and system
# directories that only this test sees.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/../lib/manual_example.sh"
[ "$(awk '{ print $1 $2 }' /proc/self/uid_map)" = 00 ] || skip "only root can serve files as other users"

recipe() { manual_example toystore-exports.7 "$1"; }
host() { echo "10.0.0.$1"; }

# keep_private DIRECTORY...: changes there end with the test.
keep_private() {
    local directory layers
    for directory; do
        layers=$(mktemp -d /run/layers.XXXXXX) && mkdir "$layers"/{upper,work} &&
            mount -t overlay -o "lowerdir=$directory,upperdir=$layers/upper,workdir=$layers/work" none "$directory" ||
            die "cannot cover $directory"
    done
}

mount -t tmpfs none /run && ip address add 10.0.0.1/32 dev lo || die "cannot set up the namespaces"
keep_private /mnt /srv
start_cluster 1 "${production_probes[@]}"
wait_for 20 ts 1 config retention none || die "config retention"
mkdir -p /mnt/toy && mount.toystore /mnt/toy --seed 10.0.0.1 || die "cannot mount"
mkdir -p /mnt/toy/projects/{staff,guest} && (
    cd /mnt/toy/projects && printf secret >staff/salaries && printf hello >guest/shared && chmod 666 guest/shared &&
        printf private >guest/private && chown 4711 guest/private && chmod 600 guest/private
) || die "cannot create the files"
