# shellcheck shell=bash
# keep_private DIRECTORY...: changes there end with the test. /run must be a tmpfs of its own.
keep_private() {
    local directory layers
    for directory; do
        layers=$(mktemp -d /run/layers.XXXXXX) && mkdir "$layers"/{upper,work} &&
            mount -t overlay -o "lowerdir=$directory,upperdir=$layers/upper,workdir=$layers/work" none "$directory" ||
            die "cannot cover $directory"
    done
}
