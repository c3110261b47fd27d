# shellcheck shell=bash
# bootstrap.sh: builds a minimal Debian tree. Source it after fs/setup.sh.

# Prints this machine's Debian sources, including security updates, as lines of a sources.list.
debian_sources() {
    # shellcheck disable=SC2016 # apt-get expands them
    apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) main' \
        'Origin: Debian' 'Identifier: Packages' 'Component: main' | sort -u
}

# bootstrap TARGET [OPTION...]: installs the essential packages of this machine's Debian release into
# TARGET, a directory or a tar file, without manuals and translations. The options are those of mmdebstrap.
bootstrap() {
    local release sources proxy
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    [ -n "$(debian_sources)" ] || [ "$(id -u)" != 0 ] || apt-get -q update
    sources=$(debian_sources)
    [ -n "$sources" ] || setup_die "apt has no Debian source; add one, and run apt-get update"
    eval "$(apt-config shell proxy Acquire::http::Proxy)"
    # shellcheck disable=SC2016 # the shell of the hook expands $1
    http_proxy=${proxy:-${http_proxy:-}} mmdebstrap --mode=unshare --variant=essential \
        --hook-dir=/usr/share/mmdebstrap/hooks/maybe-merged-usr \
        --dpkgopt=force-unsafe-io \
        --dpkgopt='path-exclude=/usr/share/'{man,info,locale,doc}'/*' \
        --dpkgopt='path-include=/usr/share/doc/*/copyright' \
        "${@:2}" \
        --customize-hook='cd "$1" && rm -rf usr/share/man/* usr/share/info/* usr/share/locale/*' \
        --customize-hook='cd "$1/etc" && : >hostname && : >resolv.conf && : >apt/sources.list' \
        "$release" "$1" - <<<"$sources"
}

# Prints the names of the packages that the Debian package FILE needs, with commas between them.
dependencies_of() { # FILE
    dpkg-deb --field "$1" Depends | sed -E 's/ *\([^)]*\)//g; s/ *\|[^,]*//g; s/ //g'
}

# Prints the fields of an image's configuration for a Debian architecture. Images use Go's names.
oci_platform() { # ARCHITECTURE
    jq -cn --arg name "$1" '{os: "linux", architecture: $name} + {
        armel: {architecture: "arm", variant: "v5"}, armhf: {architecture: "arm", variant: "v7"},
        i386: {architecture: "386"}, mips64el: {architecture: "mips64le"}, mipsel: {architecture: "mipsle"},
        ppc64el: {architecture: "ppc64le"}}[$name]'
}
