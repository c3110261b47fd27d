#!/usr/bin/env bash
# Kubernetes changes a claim between the provisioner's read and its write, as when it binds the claim. The provisioner
# keeps that change, and completes its own in the same pass without a warning.
needs="etcd kube-apiserver kube-controller-manager kubectl"
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"
start_store_and_account

# This curl adds a finalizer to the claim $CLAIM before each change of a finalizer, or with an EVERY of 2, each second one.
mkdir "$work/bin"
cat >"$work/bin/curl" <<END
#!/bin/bash
if [[ "\$*" == *PATCH*finalizers* ]]; then
    n=\$(wc -l <$work/patches)
    echo >>$work/patches
    ((n % EVERY)) || kubectl patch pvc \$CLAIM --type json \
        -p '[{"op": "add", "path": "/metadata/finalizers/-", "value": "example.com/'\$n'"}]' >/dev/null
fi
exec $(command -v curl) "\$@"
END
chmod +x "$work/bin/curl"
provision_with_conflicts() { # CLAIM EVERY
    : >"$work/patches"
    CLAIM=$1 EVERY=$2 PATH=$work/bin:$PATH provision
}

claim contested 1Mi
provision_with_conflicts contested 2 || fail "a conflict fails the pass"
await_bound contested
! has_event contested 409 || fail "a conflict is reported"
prints true of_claim contested '.metadata.finalizers | contains(["example.com/0", "example.com/2"])' ||
    fail "another controller's change is lost"
is_tidy || fail "after a conflict"

claim restless 1Mi
! provision_with_conflicts restless 1 || fail "a pass with endless conflicts exits with 0"
has_event restless 'has been modified' >/dev/null || fail "endless conflicts are not reported"
provision || fail "the pass after the conflicts fails"
await_bound restless
is_tidy || fail "after endless conflicts"
