#!/usr/bin/env bash
# A clone that needs a temporary file succeeds although /var/tmp is read-only, as with the manifest of release 0.4.0.
needs="etcd kube-apiserver kube-controller-manager kubectl"
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"
start_store_and_account "${production_probes[@]}"

claim linked 1Gi
provision
await_bound linked
tree=volumes/$(volume_of linked)
python3 "$here/../backup/shapes.py" pairs 32000 | ts 1 restore - "$tree" || die "cannot create the tree"
TMPDIR=$work/missing ts 1 cp -r "$tree" control 2>&1 | grep 'cannot use a temporary file' ||
    die "the clone needs no temporary file"

claim copy 1Gi "$(clone_of linked)"
unshare --mount sh -c 'mount -t tmpfs -o ro none /var/tmp && exec env -u TMPDIR "$@"' - \
    "${provisioner[@]}" --once "$work/toy" 2>>"$work/provision.log" || die "the clone fails"
await_bound copy
last=$work/toy/volumes/$(volume_of copy)/top/part-0003/directory-000319/document-00031999.dat
prints 2 stat -c %h "$last" || fail "the clone has lost a hard link"
