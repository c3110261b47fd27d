# shellcheck shell=bash
# A Kubernetes control plane in the test's namespaces, with the shipped manifests. Source it after lib.sh.
# shellcheck disable=SC2154 # lib.sh sets work, shipped and pid_of
kube=$work/kube
export KUBECONFIG=$kube/admin.conf KUBECACHEDIR=$kube/cache

# write_kubeconfig FILE SERVER
write_kubeconfig() {
    jq -n --arg server "$2" --arg authority "$(base64 -w0 "$kube/api.crt")" --arg token "$admin_token" '
        {apiVersion: "v1", kind: "Config", "current-context": "test",
         clusters: [{name: "test", cluster: {server: $server, "certificate-authority-data": $authority}}],
         users: [{name: "test", user: {token: $token}}],
         contexts: [{name: "test", context: {cluster: "test", user: "test"}}]}' >"$1"
}

start_kubernetes() {
    mkdir -p "$kube"
    admin_token=$(openssl rand -hex 16)
    echo "$admin_token,admin,1,system:masters" >"$kube/tokens"
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kubernetes -keyout "$kube/api.key" -out "$kube/api.crt" \
        -addext subjectAltName=IP:127.0.0.1,IP:10.0.2.2,IP:10.96.0.1 2>/dev/null || die "no certificate"
    write_kubeconfig "$KUBECONFIG" https://127.0.0.1:6443
    etcd --data-dir "$kube/etcd" >"$kube/etcd.out" 2>&1 &
    pid_of[etcd]=$!
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 10.0.2.2 \
        --tls-cert-file "$kube/api.crt" --tls-private-key-file "$kube/api.key" --token-auth-file "$kube/tokens" \
        --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 --service-account-issuer https://test \
        --service-account-key-file "$kube/api.crt" --service-account-signing-key-file "$kube/api.key" \
        >"$kube/api.out" 2>&1 &
    pid_of[api]=$!
    wait_for 180 api GET /readyz || die "the API server does not start: $(tail -n 3 "$kube/api.out")"
    kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
        --root-ca-file "$kube/api.crt" --pvclaimbinder-sync-period 2s --node-monitor-grace-period 10m \
        >"$kube/controllers.out" 2>&1 &
    pid_of[controllers]=$!
    kubectl apply -f "$shipped/kubernetes.yaml" >/dev/null || die "the manifests are refused"
}

# api METHOD PATH [JSON]: as the administrator. It is cheaper than kubectl, for polling.
api() {
    curl -sS --fail-with-body --noproxy '*' --cacert "$kube/api.crt" -H "Authorization: Bearer $admin_token" \
        -H "Content-Type: application/json" -X "$1" ${3:+-d "$3"} "https://127.0.0.1:6443$2"
}
claims=/api/v1/namespaces/default/persistentvolumeclaims volumes=/api/v1/persistentvolumes
of_claim() { api GET "$claims/$1" | jq -r "$2"; }
of_volume() { api GET "$volumes/$1" | jq -r "$2"; }
volume_of() { echo "pvc-$(of_claim "$1" .metadata.uid)"; }
is_gone() { [ "$(api GET "$1" 2>/dev/null | jq .code)" = 404 ]; }
has_event() { # NAME TEXT
    api GET "/api/v1/namespaces/default/events?fieldSelector=involvedObject.name=$1" | jq -r '.items[].message' | grep -F -- "$2"
}

# claim NAME SIZE [JQ]: creates a claim, whose spec JQ changes, and waits until Kubernetes asks for its volume.
claim() {
    api POST $claims "$(jq -n --arg name "$1" --arg size "$2" '{metadata: {name: $name}, spec: ({
        storageClassName: "toystore", accessModes: ["ReadWriteMany"], resources: {requests: {storage: $size}}}
        | '"${3:-.}"')}')" >"$work/out" || die "the claim $1: $(cat "$work/out")"
    wait_for 120 prints true of_claim "$1" '.metadata.annotations | length > 0' || die "Kubernetes ignores the claim $1"
}
clone_of() { echo ".dataSource = {kind: \"PersistentVolumeClaim\", name: \"$1\"}"; }
await_bound() { wait_for "${2:-60}" prints Bound of_claim "$1" .status.phase || die "the claim $1 is not bound"; }
request() { kubectl patch pvc "$1" -p "{\"spec\": {\"resources\": {\"requests\": {\"storage\": \"$2\"}}}}" >/dev/null; }
# release CLAIM: deletes it, and waits until Kubernetes has released its volume.
release() {
    local volume
    volume=$(of_claim "$1" .spec.volumeName)
    api DELETE "$claims/$1" >/dev/null
    wait_for 60 prints Released of_volume "$volume" .status.phase || die "the volume of $1 is not released"
}
static_volume() { # NAME PATH
    api POST $volumes "$(jq -n --arg name "$1" --arg path "$2" '{metadata: {name: $name},
        spec: {capacity: {storage: 1}, accessModes: ["ReadWriteMany"], hostPath: {path: $path}}}')" >"$work/out" ||
        die "the volume $1: $(cat "$work/out")"
}
patch_volume() { kubectl patch pv "$1" --type merge -p "$2" >/dev/null || die "cannot change $1"; }
# follow_advice NAME: runs the kubectl command that ends the newest message about this object.
follow_advice() {
    local advice
    advice=$(grep "$1: .*: kubectl" "$work/provision.log" | tail -n 1)
    # shellcheck disable=SC2086 # its words are the arguments
    [ -n "$advice" ] && kubectl ${advice##*: kubectl} >/dev/null || fail "the advice for $1: $advice"
}

# ---- the provisioner outside a pod ----

# Starts a store with a secret, mounted at $work/toy, and gives this test the provisioner's service account.
start_store_and_account() { # [OPTION OF THE NODE AND THE MOUNT...]
    local account=/run/secrets/kubernetes.io/serviceaccount
    secret_file=$work/secret
    (umask 077 && toystore secret >"$secret_file")
    start_cluster 1 --secret-file "$secret_file" "$@"
    mount_store -o "acl${mount_options:+,$mount_options}" "$@"
    start_kubernetes
    mount -t tmpfs none /run
    mkdir -p $account
    cp "$kube/api.crt" $account/ca.crt
    kubectl -n toystore create token toystore-provision >$account/token || die "no token"
    export KUBERNETES_SERVICE_HOST=127.0.0.1 KUBERNETES_SERVICE_PORT=6443 TMPDIR=$work
    # With the capabilities of the manifest.
    local capabilities
    capabilities=$(kubectl -n toystore get deployment toystore-provision -o json |
        jq -r '.spec.template.spec.containers[0].securityContext.capabilities.add | map(",+" + ascii_downcase) | add')
    provisioner=(setpriv --bounding-set "-all$capabilities" "$shipped/toystore-provision" --secret-file "$secret_file")
}
mount_store() { start_mount toy --seed "$(host 1)" --host "$(host 9)" --secret-file "$secret_file" "$@"; }
unmount_store() { wait_for 30 umount "$work/toy" && wait "${pid_of[toy]}" || die "cannot unmount"; }
provision() { "${provisioner[@]}" --once "$work/toy" 2>>"$work/provision.log"; }
fill_disk() { # of the node, which must have a small one of its own
    fallocate -l $(($(df --output=avail "$work/d1" | tail -n 1) - 12000))K "$work/d1/filler"
    wait_for 60 warning_field 1 disk_full line || die "the store is not full"
}
quota_of() { ts 1 --json quota "volumes/$1" | jq '.[0].bytes'; }
named_snapshots() { ts 1 --json history 2>&1 | grep -v "no snapshots" | jq -r '[.[].names[]?] | join(" ")'; }

# Each claim has exactly one volume, one directory and one quota, and nothing else is left.
is_tidy() {
    local expected
    expected=$(api GET $claims | jq -r '.items[] | "pvc-\(.metadata.uid)"' | sort)
    prints "$expected" jq -r '[.items[].metadata.name] | sort[]' <(api GET $volumes) &&
        prints "$expected" env LC_ALL=C ls "$work/toy/volumes" &&
        prints "$expected" jq -r 'map(.path | ltrimstr("volumes/")) | sort[]' <(ts 1 --json quota) &&
        prints '' jq -r '.items[].metadata.finalizers[] | select(startswith("toystore"))' <(api GET $claims) &&
        prints '' ls -A "$work/toy/volumes/.work" &&
        prints '' named_snapshots
}
