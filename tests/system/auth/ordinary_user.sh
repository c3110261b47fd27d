#!/usr/bin/env bash
# A user who cannot read the secret gets commands that do the job of du, history and undelete in a mount.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
as_user=(setpriv --reuid 1000 --regid 1000 --clear-groups)
"${as_user[@]}" true 2>/dev/null || skip "this user namespace has no second user"
cd "$work" || die "no directory"
chmod 755 .
cp "$(command -v toystore)" . # the user may be unable to reach the build directory

explained() { # STATUS ARGUMENT...: sets $said
    local status
    said=$("${as_user[@]}" "$work/toystore" "${@:2}" 2>&1)
    status=$?
    [[ $status = "$1" && $said = *"secret: permission denied; $2 needs this secret"* && $said != *--secret-file* ]] ||
        fail "${*:2}: status $status: $said"
}
follow() { # PROGRAM: runs the suggested command
    "${as_user[@]}" sh -c "$(grep -o ": $1 .*" <<<"${said//SNAPSHOT/first}" | sed 's/^: //')"
}

secret_file=$work/secret
(umask 077 && toystore secret >"$work/secret")
start_cluster 1 --secret-file secret
start_mount m --seed "$(host 1)" --host "$(host 20)" --secret-file secret
install -d -o 1000 -g 1000 m/alice
"${as_user[@]}" sh -c "mkdir 'm/alice/my work' && echo text >'m/alice/my work/notes'" || die "no files"
ts 1 snapshot first >/dev/null || die "snapshot"

explained 2 du ./m/alice
[[ $(follow du) = *"$work/m/alice/my work"* ]] || fail "the advice of du: $said"
rm -r "m/alice/my work"
cd m/alice || die "cd"
explained 2 history "./my work/notes"
[[ $(follow ls) = *"/at/first/alice/my work/notes"* ]] || fail "the advice of history: $said"
explained 2 undelete "./my work"
follow cp
[ "$(cat "my work/notes")" = text ] || fail "the advice of undelete: $said"

# The usual secret file, and a key that selects no mount.
cd "$work" || die "cd"
mount -t tmpfs none /etc || die "no private /etc"
install -D -m 600 secret /etc/toystore/secret
explained 3 history alice --node "$(host 1)"
[[ $said = *"ls -ld MOUNT/.toystore/at/*/alice"* ]] || fail "no advice without a mount: $said"
explained 1 secret --http
umount -l /etc
