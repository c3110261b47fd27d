#!/usr/bin/env bash
# The operations guide: erasing a file. An inline and a chunked file each have three S3 versions, a copy, named snapshots
# and a mirror. Afterwards no file on any machine of either cluster has their bytes.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"
source=10.0.0.1 receiver=10.0.0.11
declare -A sizes=([inline]=9000 [chunked]=2200000)

# Debian's AWS CLI, without the settings of the user who runs the test.
[ -x /usr/bin/aws ] || die "aws is not installed; see fs/packages"
mkdir /run/clients && ln -s /usr/bin/aws /run/clients
for name in $(compgen -e | grep -iE '^AWS_|_proxy$'); do unset "$name"; done
export PATH=/run/clients:$PATH HOME=/run/work AWS_EC2_METADATA_DISABLED=true AWS_PAGER=''
s3api() { on $source aws --endpoint-url "http://$source:9000" s3api "$@" --bucket photos >/dev/null || die "$1 fails"; }

# holders FILE: prints the machines' files that contain a piece of FILE. Random bytes are stored uncompressed. The pieces
# come from each chunk, and from the end.
holders() {
    python3 - "$work/$1" "$work" <<'END'
import contextlib, pathlib, sys
data = pathlib.Path(sys.argv[1]).read_bytes()
pieces = [data[at:at + 24] for at in [*range(0, len(data) - 24, len(data) // 5), len(data) - 24]]
for path in pathlib.Path(sys.argv[2]).glob("machine-*/var/**/*"):
    with contextlib.suppress(FileNotFoundError):
        stored = path.read_bytes() if path.is_file() else b""
        if any(piece in stored for piece in pieces):
            print(path)
END
}
is_on_all_machines() { [ "$(holders "$1" | grep -o 'machine-[0-9.]*' | sort -u | wc -l)" = 4 ]; }
run_mirror() { on $source systemctl start toystore-mirror@photos.service || die "the mirror fails"; }

deploy
follow s3.md "Quick start" 01
new_machine $receiver
on $receiver "umask 077 && toystore secret > /etc/toystore/secret && systemctl start toystored" || die "cannot start $receiver"
for site in $source $receiver; do
    wait_for 60 on "$site" toystore snapshot first || die "$site takes no snapshots"
    # An automatic snapshot could fall into a write or a mirror's run. history/forget.sh and mirror/forget_staged.sh
    # test what the erasure then says.
    on "$site" toystore config retention none || die "$site keeps its automatic snapshots"
done
mapfile -t credentials < <(on $source toystore key add eraser)
export "${credentials[@]:?}"
s3api put-bucket-versioning --versioning-configuration Status=Enabled
on $source mkdir /etc/toystore/mirrors
follow operations.md "Schedule the mirror"

# Only the first version is current in a named snapshot of the test's own.
for version in 1 2 3; do
    for kind in "${!sizes[@]}"; do
        head -c "${sizes[$kind]}" /dev/urandom >"$work/$kind.$version"
        s3api put-object --key "$kind.jpg" --body "/run/work/$kind.$version"
        on $source cp "/mnt/toy/photos/$kind.jpg" "/mnt/toy/photos/$kind-copy.jpg" || die "cannot copy"
    done
    run_mirror
    for site in $source $receiver; do
        [ "$version" != 1 ] || on "$site" toystore snapshot kept || die "no snapshot at $site"
    done
done

for kind in "${!sizes[@]}"; do
    for file in "$kind".{1,2,3}; do
        wait_for 30 is_on_all_machines "$file" || die "before the erasure, $file is only in: $(holders "$file")"
    done
    placeholders[passport]=$kind
    follow erase.md "Erase a file everywhere"
    for file in "$kind".{1,2,3}; do
        left=$(holders "$file") && [ -z "$left" ] || fail "$file remains in: $left"
    done
done

run_mirror
files_are_intact 10.0.0.2
for site in $source $receiver; do
    on "$site" toystore get --at kept photos/2026/cat.jpg | cmp -s - "$work/files/photos/2026/cat.jpg" ||
        fail "the snapshot at $site has lost another file"
    on "$site" toystore check >"$work/check.log" 2>&1 || fail "check at $site: $(cat "$work/check.log")"
done
