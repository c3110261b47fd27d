#!/usr/bin/env bash
# The shipped manifests, with a kubelet in a guest. Two pods share a claim, exclude each other with flock, and see
# the quota in df, also after an expansion. A clone keeps its ACLs. The guide's settings spare a volume from fsGroup.
# A volume outside the store postpones a deletion. Without the mount, or with the label false, a pod waits.
needs="qemu-system-x86_64 mke2fs umoci etcd kube-apiserver kube-controller-manager kube-scheduler kubelet kubectl"
prepares=guest
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/guest.sh
. "$here/guest.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"

start_kubernetes
kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 >"$kube/scheduler.out" 2>&1 &
pid_of[scheduler]=$!

# Every pod needs an image that only sleeps. This one shares the layer of ours.
mkdir "$work/layout"
tar -C "$work/layout" -xf "$built/image.tar"
umoci config --image "$work/layout:latest" --tag pause --config.entrypoint sleep --config.cmd infinity || die "umoci"
jq '.manifests |= map(select(.annotations["org.opencontainers.image.ref.name"] == "pause")
    | .annotations["io.containerd.image.name"] = "localhost/pause:latest")' "$work/layout/index.json" >"$work/index"
mv "$work/index" "$work/layout/index.json"
tar -C "$work/layout" -cf "$work/pause.tar" --exclude "$(jq -r '.[0].Layers[0]' "$work/layout/manifest.json")" \
    oci-layout index.json blobs || die "cannot pack the pause image"

write_kubeconfig "$work/kubeconfig" https://10.0.2.2:6443
cat >"$work/kubelet.yaml" <<'END'
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
runtimeRequestTimeout: 10m
localStorageCapacityIsolation: false
END
cat >"$work/containerd.toml" <<'END'
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:latest"
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/test"}
END
echo '{"cniVersion": "0.4.0", "name": "pods", "plugins": [
    {"type": "bridge", "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}' >"$work/pods.conflist"
start_guest "$built/image.tar" "$(command -v kubelet)" "$work"/{pause.tar,kubeconfig,kubelet.yaml,containerd.toml,pods.conflist}

guest 'mount --make-rprivate /' || die "cannot change the propagation" # as on a node without systemd
# containerd must not inherit that umask: it would close the root directory of containers to all users but root.
guest '(umask 077 && toystore secret >/etc/toystore/secret)
    toystored --data /var/lib/toystore/node >/var/log/toystored 2>&1 &
    containerd --config containerd.toml >/var/log/containerd 2>&1 &'
mount_in_guest() {
    guest 'mount.toystore /mnt/toy --seed 127.0.0.1 -o acl,timeout=120 -f >/var/log/mount 2>&1 & echo $! >mount.pid'
    eventually guest 'test -e /mnt/toy/.toystore/status' || die "no mount: $(guest 'tail /var/log/mount')"
}
mount_in_guest
eventually guest 'ctr version' || die "containerd does not start"
guest 'ctr -n k8s.io images import image.tar && ctr -n k8s.io images import pause.tar' || die "containerd refuses the image"
# The rule does the work of kube-proxy.
guest 'iptables -t nat -A OUTPUT -d 10.96.0.1 -p tcp --dport 443 -j DNAT --to-destination 10.0.2.2:6443
    ./kubelet --config kubelet.yaml --kubeconfig kubeconfig --housekeeping-interval 60s >/var/log/kubelet 2>&1 &'
eventually api GET /api/v1/nodes/guest || die "the kubelet does not register: $(guest 'tail /var/log/kubelet')"

# ---- the steps of the guide ----
guest 'ctr -n k8s.io images label localhost/toystore:latest io.cri-containerd.pinned=pinned' || fail "cannot pin the image"
kubectl label node guest toystore/mounted=true
guest 'cat /etc/toystore/secret' >"$work/secret"
kubectl -n toystore create secret generic toystore --from-file=secret="$work/secret"

# pod NAME CLAIM SCRIPT [SECURITY_CONTEXT]: runs it without any privilege, in the claim's volume.
pod() {
    api POST /api/v1/namespaces/default/pods "$(jq -n --arg name "$1" --arg claim "$2" --arg script "$3" \
        --argjson security "${4:-null}" '
        {metadata: {name: $name}, spec: {restartPolicy: "Never", automountServiceAccountToken: false, securityContext: $security,
         volumes: [{name: "shared", persistentVolumeClaim: {claimName: $claim}}],
         containers: [{name: "app", image: "localhost/toystore:latest", imagePullPolicy: "Never",
            command: ["sh", "-ec", $script], workingDir: "/shared", securityContext: {capabilities: {drop: ["ALL"]}},
            volumeMounts: [{name: "shared", mountPath: "/shared"}]}]}}')" >"$work/out" || die "pod $1: $(cat "$work/out")"
}
phase_of() { api GET "/api/v1/namespaces/default/pods/$1" | jq -r .status.phase; }
has_ended() { phase_of "$1" | grep -E 'Succeeded|Failed'; }
succeeds() {
    eventually has_ended "$1" && prints Succeeded phase_of "$1" ||
        die "pod $1: $(guest "tail /var/log/pods/default_$1_*/*/*")"
}
binds() {
    eventually prints Bound of_claim "$1" .status.phase ||
        die "$1 is not bound: $(guest 'tail /var/log/pods/toystore_*/*/* /var/log/kubelet')"
}

claim shared 100Mi
binds shared
# shellcheck disable=SC2016 # the pods expand them
{
    pod first shared 'exec 9>lock; flock 9; echo hello >greeting; setfacl -m u:1002:r greeting; : >locked
        until [ -e refused ]; do sleep 1; done'
    pod second shared 'until [ -e locked ]; do sleep 1; done
        if flock -n lock true; then echo "the lock is free"; exit 1; fi
        : >refused; flock lock true; [ "$(cat greeting)" = hello ]
        await_size() { until [ "$(df -BM --output=size . | tail -n 1 | tr -d " ")" = $1 ]; do df .; sleep 1; done; }
        await_size 100M; : >measured; await_size 200M'
}
succeeds first
eventually guest "[ -e /mnt/toy/volumes/$(volume_of shared)/measured ]" ||
    die "the second pod does not see the quota: $(guest 'tail /var/log/pods/default_second_*/*/*')"
request shared 200Mi
succeeds second
eventually prints 200Mi of_claim shared .status.capacity.storage || fail "the claim has not grown"
prints hello guest "toystore get volumes/$(volume_of shared)/greeting" || fail "the file is not in the store"

claim copy 200Mi "$(clone_of shared)"
binds copy
copy=$(volume_of copy)
guest "getfacl -n /mnt/toy/volumes/$copy/greeting" | grep -qx user:1002:r-- || fail "the clone has lost an ACL"
pod_root=/proc/$(guest 'pgrep -o toystore-provis')/root
for directory in /tmp /var/tmp; do
    prints ext2/ext3 guest "touch $pod_root$directory/probe && stat -f -c %T $pod_root$directory" ||
        fail "the provisioner has no disk for temporary files in $directory"
done

# ---- fsGroup ----
guest "cd /mnt/toy/volumes/$copy && install -m 600 /dev/null private && chgrp 2000 . && chmod g+s ."
pod spares copy 'stat -c %g:%a private | grep -x 0:600' '{"fsGroup": 2000, "fsGroupChangePolicy": "OnRootMismatch"}'
succeeds spares
kubectl delete pod spares
eventually guest "! grep $copy /proc/mounts" || die "the kubelet keeps the clone"
pod rewrites copy 'stat -c %g:%a private | grep -x 2000:660' '{"fsGroup": 2000}'
succeeds rewrites
kubectl delete pod rewrites

# ---- the provisioner's pod cannot see a link on the node, and so refuses a deletion ----
guest "ln -s /mnt/toy/volumes/$copy /srv/app"
static_volume linked /srv/app
api DELETE "$claims/copy" >/dev/null
eventually has_event "$copy" 'pv linked toystore/unrelated=true' || fail "a link on the node is overlooked"
guest 'rm /srv/app && mkdir /srv/app'
kubectl annotate pv linked toystore/unrelated=true
eventually is_gone "$volumes/$copy" && guest "[ ! -e /mnt/toy/volumes/$copy ]" || fail "the clone is not deleted"
api GET /api/v1/namespaces/toystore/events | grep -i 'liveness probe' && fail "the liveness probe has failed"

# ---- without the mount, a pod waits ----
kubectl delete pod first second
eventually guest '! grep local-volume /proc/mounts' || die "the kubelet keeps the volume"
# shellcheck disable=SC2016 # the guest expands it
guest 'kill -9 $(cat mount.pid) && umount -l /mnt/toy' || die "cannot unmount"
claim later 1Mi
kubectl label --overwrite node guest toystore/mounted=false
pod third shared 'grep hello greeting'
eventually has_event third 'node affinity' || fail "the label false does not keep a pod away"
kubectl label --overwrite node guest toystore/mounted=true
eventually has_event third 'does not exist' || fail "no event says why the pod waits"
prints Pending phase_of third || fail "a pod runs without the mount"
prints '' guest 'ls -A /mnt/toy' || fail "something has appeared below the mount point"
mount_in_guest
succeeds third
binds later # the provisioner has been restarted, and has the new mount
