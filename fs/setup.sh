# setup.sh: what fs/quickstart, fs/package and tests/run share: packages and builds. Sourced by them, with
# `top` the directory of the project.

# Says why and ends the script.
setup_die() {
    echo "${0##*/}: $*" >&2
    exit 1
}

# missing_packages [KIND...]: names out of fs/packages that are not installed.
missing_packages() {
    local name kind command
    while read -r name kind command; do
        case $name in '' | '#'*) continue ;; esac
        [ -z "$command" ] || ! command -v "$command" >/dev/null || continue
        [ -z "$kind" ] || [[ " $* " == *" $kind "* ]] || continue
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$name" 2>/dev/null)" = installed ] ||
            echo "$name"
    done <"$top/fs/packages"
}

# install_packages [KIND...]: asks apt-get only when something is missing.
install_packages() {
    local missing as_root=
    if ! command -v dpkg-query >/dev/null; then
        echo "This system has no dpkg. If the build fails, install the packages in toystored(8), PLATFORMS."
        return
    fi
    missing=$(missing_packages "$@")
    [ -n "$missing" ] || return 0
    if [ "$(id -u)" != 0 ]; then
        command -v sudo >/dev/null ||
            setup_die "these packages are missing, and only root can install them:" $missing
        as_root=sudo
    fi
    echo "Installing" $missing
    make_database no
    apt_install $missing || setup_die "apt-get could not install:" $missing
    make_database yes
    no_servers
}

apt_install() { # PACKAGE...
    # Another apt-get may be at work: wait for its lock.
    local apt="$as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -o DPkg::Lock::Timeout=600"
    $apt install -y --no-install-recommends "$@" >/dev/null 2>&1 </dev/null && return
    # An old or empty list of packages is the usual reason.
    $apt update </dev/null || setup_die "apt-get update failed"
    $apt install -y --no-install-recommends "$@" </dev/null
}

# make_database no|yes: whether the package of PostgreSQL makes a database when it is installed, and
# has a service started for it. The tests start servers of their own.
make_database() {
    local settings=/etc/postgresql-common/createcluster.conf no="create_main_cluster = false"
    if [ "$1" = no ]; then
        [[ $missing == *postgresql* && ! -e $settings ]] || return 0
        $as_root mkdir -p "${settings%/*}"
        echo "$no" | $as_root tee "$settings" >/dev/null
    elif [ "$(cat "$settings" 2>/dev/null)" = "$no" ]; then
        $as_root cp "/usr/share/postgresql-common/${settings##*/}" "$settings"
    fi
}

# What was installed for the tests serves nobody: they start servers of their own.
no_servers() {
    local name services=()
    command -v systemctl >/dev/null || return 0
    for name in $missing; do
        case $name in
        nfs-ganesha) services+=(nfs-ganesha) ;;
        prometheus) services+=(prometheus) ;;
        rpcbind) services+=(rpcbind.socket rpcbind) ;;
        samba) services+=(smbd nmbd samba-ad-dc) ;;
        esac
    done
    [ ${#services[@]} = 0 ] || $as_root systemctl disable --now "${services[@]}" >/dev/null 2>&1 || true
}

# lock_build DIR: one at a time builds there; held until this script ends.
lock_build() {
    mkdir -p "$1"
    exec {lock_fd}>"$1/.lock"
    flock -n "$lock_fd" || {
        echo "Waiting for another run that uses $1."
        flock "$lock_fd"
    }
}

# What is started from here must not hold the lock for as long as it lives.
unlock_build() {
    exec {lock_fd}>&-
}

# build DIR [meson options]: configures when new, or when the options are others; builds everything,
# or $targets. JOBS limits the number of compilers that run at once.
build() {
    local dir=$1 log=$1/build.log
    shift
    lock_build "$dir"
    if [ ! -f "$dir/build.ninja" ]; then
        meson setup "$dir" "$top" "$@" >"$log" 2>&1 || build_failed "$log"
    elif [ "$*" != "$(cat "$dir/.options" 2>/dev/null)" ]; then
        meson setup --reconfigure "$dir" "$top" "$@" >"$log" 2>&1 || build_failed "$log"
    fi
    echo "$*" >"$dir/.options"
    ninja -C "$dir" ${JOBS:+-j "$JOBS"} ${targets:-} 2>&1 | tee "$log" | show_progress
    [ "${PIPESTATUS[0]}" = 0 ] || build_failed "$log"
}

# Of ninja's lines "[12/345] ...": on a terminal one that is drawn over, elsewhere a line for each quarter.
show_progress() {
    local line done all quarters said=0
    while read -r line; do
        [[ $line == "["*/*"]"* ]] || continue
        line=${line%%]*}
        if [ -t 1 ]; then
            printf '\r%s] ' "$line"
            continue
        fi
        done=${line#[} all=${line#*/}
        quarters=$((4 * ${done%/*} / all))
        [ $quarters -le $said ] || echo "$((25 * quarters)) % built"
        said=$quarters
    done
    [ ! -t 1 ] || printf '\r\033[K'
}

build_failed() {
    tail -n 40 "$1"
    setup_die "the build failed; all of its output: $1"
}
