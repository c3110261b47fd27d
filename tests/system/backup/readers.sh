#!/usr/bin/env bash
# readers.sh [PROTOCOL]: GNU tar, bsdtar, Python and toystore read awkward members of a backup correctly, and
# without a message. So does the release with that protocol version.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
programs=(toystore)
if [ $# = 1 ]; then
    old=$("$system_tests/upgrade/build_release.sh" "$BUILD" "$1") || exit
    programs+=("$old/toystore")
    export TOYSTORED=$old/toystored
fi
start_cluster 1 --partitions 16
start_mount m --seed "$(host 1)" --host 127.0.0.21
cd "$work" || die "no scratch directory"
export LC_ALL=C.UTF-8
copies=0
quietly() { "$@" 2>said && [ ! -s said ] || fail "$*: $(head -n 3 said | cat -v)"; }

# ---- names that are not UTF-8, and percent signs in the names of attributes ----
mkdir m/tree
long=$(printf '%0120d' 0)
for name in $'latin\xe9' $'\xe9'"$long" "${long:0:92}"$'\xe9' "é$long"; do
    echo plain >"m/tree/plain.$name"
    truncate -s 1M "m/tree/sparse.$name" && echo end >>"m/tree/sparse.$name"
    ln "m/tree/sparse.$name" "m/tree/to-sparse.$name"
    ln -s "plain.$name" "m/tree/symlink.$name"
done
echo marked >m/tree/marked
for name in 100% %x %4; do setfattr -n "user.$name" -v value m/tree/marked; done
quietly ts 1 backup tree.tar tree
[ "$(stat -c %s tree.tar)" -lt 500000 ] || die "the archive has no sparse members"

listing() { # DIRECTORY
    (cd "$1" && find . ! -type d -printf '%P %y %n %s %l\n' -type f -exec md5sum {} \; | LC_ALL=C sort)
}
attributes() { (cd "$1" && getfattr -d marked); }
has_files() { diff <(listing m/tree) <(listing "$1") || fail "$1 has other files"; }
has_attributes() { diff <(attributes m/tree) <(attributes "$1") || fail "$1 has other attributes"; }
mkdir gnu bsd python
quietly tar -C gnu --xattrs -xpf tree.tar
quietly bsdtar -C bsd -xpf tree.tar
quietly python3 -W ignore -c 'import tarfile; tarfile.open("tree.tar").extractall("python")'
has_files python
for directory in gnu bsd; do has_files $directory && has_attributes $directory; done
for program in "${programs[@]}"; do
    quietly "$program" --node "$(host 1)" restore tree.tar "copy-$((++copies))"
    has_files "m/copy-$copies" && has_attributes "m/copy-$copies"
done

# ---- more than 8 GiB of data ----
"$BUILD/tests/system/backup/large_members" large.tar || die "cannot write the large archive"
sizes="$((10 << 30)) $((9 << 30)) 1"
[ "$(quietly tar -tvf large.tar | awk '{print $3}' | xargs)" = "$sizes" ] || fail "the sizes in GNU tar"
[ "$(quietly bsdtar -tvf large.tar | awk '{print $5}' | xargs)" = "$sizes" ] || fail "the sizes in bsdtar"
[ "$(python3 -c '
import tarfile
archive = tarfile.open("large.tar")
for member in archive.getmembers():
    data = archive.extractfile(member)
    data.seek(member.size - 1)
    print(member.size, data.read().decode())' | xargs)" = "${sizes// / x } x" ] || fail "the sizes or data in Python"
for program in "${programs[@]}"; do
    quietly "$program" --node "$(host 1)" restore large.tar "copy-$((++copies))" --only last
    [ "$(cat "m/copy-$copies/last")" = x ] || fail "$program loses its place in the large archive"
done
