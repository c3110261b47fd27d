#!/usr/bin/env bash
# The shipped Compose files, with Debian's Docker in a guest.
needs="qemu-system-x86_64 mke2fs" prepares=guest
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/guest.sh
. "$here/guest.sh"

start_guest "$built/image.tar"
# Docker would give a containerd of its own only 15 s to start, which an emulated guest on a busy host exceeds.
guest 'containerd >/var/log/containerd 2>&1 &'
eventually guest 'ctr version' || die "containerd does not start: $(guest 'tail /var/log/containerd')"
# Without --dns, Docker would pass the name of a container that has not started yet to a public name server.
guest 'dockerd --containerd /run/containerd/containerd.sock --dns 127.0.0.1 >/var/log/dockerd 2>&1 &'
eventually guest 'docker version' || die "Docker does not start: $(guest 'tail /var/log/dockerd')"
guest 'docker load -i image.tar' || die "Docker refuses the image"

compose() { # FILE ARGUMENTS
    guest "COMPOSE_HTTP_TIMEOUT=600 TOYSTORE_ACCESS_KEY=admin TOYSTORE_SECRET_KEY=long-enough docker-compose -p t -f $*"
}
s3() { # PORT/PATH [ARGUMENTS OF CURL]
    guest "curl -sSf --aws-sigv4 aws:amz:us-east-1:s3 -u admin:long-enough -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
        http://10.0.2.15:$*"
}
inspect() { guest "docker inspect -f '$1' \$(docker ps -q -f 'name=$2')"; }
has_temporary_disk() { # CONTAINER
    prints ext2/ext3 guest "docker exec \$(docker ps -q -f name=$1) sh -c 'touch /var/tmp/probe && stat -f -c %T /var/tmp'"
}
is_well() { guest "docker exec \$(docker ps -q -f name=node1) toystore status --wait 120" | grep '3 of 3 nodes.*all is well'; }

# ---- one node ----
compose compose.yaml up -d || die "compose up"
eventually prints healthy inspect '{{.State.Health.Status}}' toystore || die "the node is not healthy"
s3 9000/photos -X PUT && s3 9000/photos/a -X PUT -d one || fail "S3 of one node"
has_temporary_disk toystore || fail "one node has no disk for temporary files"
compose compose.yaml down && compose compose.yaml up -d || die "compose down and up"
eventually prints one s3 9000/photos/a || fail "the object is gone"
compose compose.yaml down -v

# ---- three nodes, also at other addresses ----
guest 'docker run --rm localhost/toystore toystore secret > secret' || die "no secret"
# Three nodes overload one emulated processor, and then take each other for dead. So they get less work.
# image.sh changes the addresses of nodes that have all 1,024 partitions.
guest "echo '{services: {node1: &quiet {healthcheck: {disable: true},
    environment: {TOYSTORE_PROBE_INTERVAL: 5000, TOYSTORE_PARTITIONS: 16}}, node2: *quiet, node3: *quiet}}' >quiet.yaml"
cluster() { compose compose-cluster.yaml -f quiet.yaml "$@"; }
cluster up -d || die "compose up of the cluster"
eventually is_well || die "the cluster is not well: $(cluster logs --tail 10)"
eventually s3 9001/photos -X PUT && s3 9002/photos/a -X PUT -d three || fail "S3 of the cluster"
has_temporary_disk node3 || fail "the cluster has no disk for temporary files"
addresses() { inspect '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' node; }
before=$(addresses)
subnet=$(guest "docker network inspect -f '{{(index .IPAM.Config 0).Subnet}}' t_default")
cluster down && guest "docker network create --subnet $subnet taken" || die "compose down"
cluster up -d || die "the second compose up"
addresses | grep -Fx "$before" && fail "a node has its old address"
eventually is_well || die "not well at other addresses: $(cluster logs --tail 10)"
prints three s3 9003/photos/a || fail "the object is gone from the cluster"
cluster down -v

# ---- the host's network, as for a real cluster ----
guest 'docker run -d --name real --read-only --no-healthcheck --network host -v real:/data -v /test/secret:/run/secret:ro \
    -e TOYSTORE_SECRET_FILE=/run/secret \
    -e TOYSTORE_HOST=10.0.2.15 -e TOYSTORE_SEED=10.0.2.15 -e TOYSTORE_EXPECT=1 localhost/toystore' || die "docker run"
eventually guest 'docker exec real toystore status' || fail "with the host's network: $(guest 'docker logs real')"
has_temporary_disk real || fail "a read-only container has no disk for temporary files"
guest 'toystore --node 10.0.2.15 ring' | grep -q secret || fail "the node does not use the secret"
guest 'docker stop -t 60 real' && prints 0 guest 'docker wait real' || fail "docker stop"

# ---- a volume in a mount of the host ----
guest 'mount.toystore /mnt/toy && mkdir -p /mnt/toy/docker/app && chown 900 /mnt/toy/docker/app' || die "no mount"
compose compose-volume.yaml run --rm app || fail "the container cannot use the volume"
prints 1 guest 'toystore get /mnt/toy/docker/app/visits | wc -l' || fail "the file is not in the store"

# The commands of toystore-docker@.service bring containers back after a crash of the mount, except for a finished job.
for name in always unless-stopped no; do
    guest "docker run -d --name $name --restart $name --label toystore.mount=/mnt/toy --no-healthcheck --network none \
        --stop-timeout 1 -v t_app:/shared localhost/toystore sleep infinity" || die "docker run"
done
guest 'umount -f /mnt/toy; umount -l /mnt/toy; docker exec always cat /shared/visits' && fail "the mount is still alive"
guest '/usr/lib/toystore/docker-containers stop /mnt/toy' || fail "the containers do not stop"
guest 'docker start always' && fail "a stopped container starts without the mount"
eventually guest 'mount.toystore /mnt/toy' || die "no second mount"
guest '/usr/lib/toystore/docker-containers start /mnt/toy' || fail "the containers do not start"
prints 'always unless-stopped' guest "docker ps --format '{{.Names}}' | sort | xargs" || fail "the running containers"
guest 'docker exec always cat /shared/visits' || fail "a container keeps the dead mount"
guest 'docker rm -f always unless-stopped no'

guest 'umount /mnt/toy' || die "cannot unmount"
compose compose-volume.yaml run --rm app >"$work/out" && fail "a container starts without the mount"
grep -q 'no such file or directory' "$work/out" || fail "without the mount: $(cat "$work/out")"
guest 'docker run --rm --mount type=bind,src=/mnt/toy/docker/app,dst=/shared localhost/toystore true' >"$work/out"
grep -q 'does not exist' "$work/out" || fail "docker run without the mount: $(cat "$work/out")"
prints '' guest 'ls -A /mnt/toy' || fail "something has appeared below the mount point"
