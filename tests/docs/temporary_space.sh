#!/bin/sh
# temporary_space.sh TOP: each shipped container, pod and service with a read-only root has a writable /var/tmp on a disk,
# where large commands keep their temporary files. The container tests try these settings with real engines.
set -u
cd "$1/fs" || exit 1
status=0
fail() {
    echo "fs/$1: large commands get no /var/tmp on a disk; $2"
    status=1
}

grep -q '^ *Volumes: .*"/var/tmp"' image || fail image "declare that volume"
for file in containers/compose*.yaml; do
    [ "$(grep -c ':/data' "$file")" = "$(grep -c 'scratch:/var/tmp' "$file")" ] && ! grep -q tmpfs "$file" ||
        fail "$file" "mount the volume scratch there for each node"
done
file=containers/kubernetes.yaml
grep -q 'name: scratch, mountPath: /var/tmp}' $file && grep -A 1 -x ' *- name: scratch' $file | grep -q 'emptyDir: {}$' ||
    fail $file "mount an emptyDir there, without a medium or a size limit"
# Without its default dependencies, a unit's private /var/tmp is a tmpfs in recent versions of systemd.
for file in service/*.service; do
    grep -qE '^(ProtectSystem=strict|PrivateTmp=)' "$file" || continue
    grep -qx PrivateTmp=yes "$file" && ! grep -qx DefaultDependencies=no "$file" ||
        fail "$file" "set PrivateTmp=yes, and keep the default dependencies"
done
exit $status
