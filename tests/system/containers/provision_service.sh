#!/usr/bin/env bash
# The provisioner as a service: it reads lists in pages and only after a change, waits during an outage, fails its
# liveness probe only if it hangs, and deletes volumes in a full store.
needs="etcd kube-apiserver kube-controller-manager kubectl"
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"
mount_options=timeout=5
mount --mkdir -t tmpfs -o size=400M none "$work/d1"
start_store_and_account

mkdir "$work/bin"
cat >"$work/bin/curl" <<END
#!/bin/bash
echo "\${*: -1}" >>$work/requests
exec $(command -v curl) "\${@/limit=500/limit=2}"
END
chmod +x "$work/bin/curl"
requests() { grep -c "$1" "$work/requests"; }
has_watched() { [ "$(requests 'claims?watch')" -ge "$1" ]; }
is_idle() { [ "$(tail -n 6 "$work/requests" | grep -c watch)" = 6 ]; }
probe=$(kubectl -n toystore get deployment toystore-provision -o json |
    jq -r '.spec.template.spec.containers[0].livenessProbe.exec.command | @sh')
is_alive() { eval "${probe//\/tmp/$work}"; }
age_heartbeat() { touch -d '6 minutes ago' "$work/heartbeat"; }

# ---- all forms of a claim, on several pages ----
claim a 1Gi
claim b 1Mi '.volumeAttributesClassName = ""'
api POST "$claims" '{"metadata": {"name": "c", "annotations": {"volume.beta.kubernetes.io/storage-class": "toystore"}},
    "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Mi"}}}}' >/dev/null
PATH=$work/bin:$PATH "${provisioner[@]}" --heartbeat "$work/heartbeat" "$work/toy" 2>>"$work/provision.log" &
pid_of[provisioner]=$!
for name in a b c; do await_bound $name; done
requests continue= >/dev/null || fail "the lists have no pages"

# ---- only its own objects cause a list ----
wait_for 60 is_idle || die "the provisioner keeps listing"
: >"$work/requests"
static_volume foreign /srv/foreign
wait_for 60 has_watched 2 && prints 0 requests limit= || fail "a foreign volume causes a list"
api DELETE "$volumes/foreign" >/dev/null
claim d 1Mi "$(clone_of c)"
await_bound d

# ---- an outage ----
stop_node 1
claim during 1Mi
wait_for 90 grep 'waiting; see toystore status' "$work/provision.log" || fail "the outage is not named"
age_heartbeat
wait_for 60 is_alive || fail "an outage fails the probe"
start_node 1 --secret-file "$secret_file"
await_bound during 180

# ---- a mount that hangs ----
wait_for 60 is_idle
kill -STOP "${pid_of[toy]}"
wait_for 30 pgrep -x stat || die "the provisioner does not check its mount"
age_heartbeat
is_alive && fail "a hanging provisioner passes the probe"
kill -CONT "${pid_of[toy]}"
wait_for 60 is_alive || fail "the probe keeps failing"

# ---- a full store ----
a=$(volume_of a)
fill_disk
api DELETE "$claims/a" >/dev/null
wait_for 120 is_gone "$volumes/$a" && [ ! -e "$work/toy/volumes/$a" ] || fail "a full store prevents a deletion"

# ---- a dead mount needs a new container ----
kill_node toy
wait_for 60 grep 'mount process .* has ended' "$work/provision.log" || die "a dead mount is taken for an outage"
wait "${pid_of[provisioner]}"
[ $? = 1 ] || fail "the exit status without the mount"
