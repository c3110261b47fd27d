# shellcheck shell=bash disable=SC2154 # the script that sources this file sets variables for it
# peers.sh: other stores as subjects of common.sh, with three copies of everything, as Debian packages
# them; and the S3 servers Garage and MinIO. All of their processes run on this machine, in the
# namespaces of the bench.

# peer_missing SUBJECT: the packages to install, if it is not there.
peer_missing() {
    case $1 in
    gluster) command -v glusterd gluster glusterfs >/dev/null || echo glusterfs-server ;;
    moosefs)
        command -v mfsmaster mfschunkserver mfsmount mfssetgoal >/dev/null ||
            echo moosefs-master moosefs-chunkserver moosefs-client
        ;;
    redis) command -v redis-server redis-cli >/dev/null || echo redis-server ;;
    esac
}

listens() { (exec 3<>"/dev/tcp/$1/$2") 2>/dev/null; }

start_peer() { # NAME COMMAND...
    local name=$1
    shift
    ${within[$name]:-} "$@" </dev/null >>"$work/$name.log" 2>&1 &
    pid_of["$name"]=$!
}

# A peer's own way to end: what it has not written yet it may write.
stop_peers() { # NAME...
    local name
    for name in "$@"; do
        [ -n "${pid_of[$name]:-}" ] || continue
        kill "${pid_of[$name]}" 2>/dev/null
        wait "${pid_of[$name]}"
        unset "pid_of[$name]"
    done
}

# ---- GlusterFS: a volume of three replicas. It takes no 127.0.0.1 for a brick's address. ----

gluster_ask() { timeout 90 gluster --mode=script "$@" >>"$work/gluster.log" 2>&1; }

begin_gluster() {
    local directory
    # Its programs know no other places for these: nothing must be left there.
    for directory in /var/lib/glusterd /var/log/glusterfs /run; do
        mount -t tmpfs tmpfs "$directory" || return 1
    done
    mkdir -p /run/gluster /var/log/glusterfs/bricks "$work/data"/{a,b,c}
    cat >"$work/glusterd.vol" <<END
volume management
    type mgmt/glusterd
    option working-directory /var/lib/glusterd
    option transport-type socket
    option transport.socket.bind-address $(host 1)
    option transport.socket.listen-port 24007
end-volume
END
    start_peer glusterd glusterd --no-daemon -f "$work/glusterd.vol" --log-level=WARNING
    wait_for 30 gluster_ask volume list || return 1
    gluster_ask volume create bench replica 3 "$(host 1):$work/data"/{a,b,c} force &&
        gluster_ask volume start bench
}

mount_gluster() {
    start_peer gluster glusterfs --no-daemon --volfile-server="$(host 1)" --volfile-id=/bench \
        --log-level=ERROR "$work/gluster"
    wait_for 30 mountpoint -q "$work/gluster" && timeout 30 ls "$work/gluster" >/dev/null
}

end_gluster() {
    gluster_ask volume stop bench force # ends the bricks, which are nobody's children
    stop_peers glusterd
    umount -l /var/lib/glusterd /var/log/glusterfs /run
}

# ---- MooseFS: a master, three chunk servers. They refuse a master at 127.x. ----

moosefs_host() { echo "10.77.0.$1"; }
moosefs_tool() { ${within[moosefs]:-} "$@"; } # it connects to the mount, on the loopback device

begin_moosefs() {
    local i settings
    for i in 1 2 3 4; do [ -n "${within[master]:-}" ] || ip addr replace "$(moosefs_host $i)/32" dev lo || return 1; done
    mkdir -p "$work/data/master"
    printf 'MFSM NEW' >"$work/data/master/metadata.mfs"
    echo "10.77.0.0/24 / rw,alldirs,admin,maproot=0:0" >"$work/data/exports"
    : >"$work/data/topology"
    settings=$(printf '%s\n' "WORKING_USER = root" "WORKING_GROUP = root" "NICE_LEVEL = 0")
    cat >"$work/data/master.cfg" <<END
$settings
DATA_PATH = $work/data/master
EXPORTS_FILENAME = $work/data/exports
TOPOLOGY_FILENAME = $work/data/topology
MATOML_LISTEN_HOST = $(moosefs_host 1)
MATOCS_LISTEN_HOST = $(moosefs_host 1)
MATOCL_LISTEN_HOST = $(moosefs_host 1)
END
    start_peer master mfsmaster -f -c "$work/data/master.cfg" start
    wait_for 20 listens "$(moosefs_host 1)" 9420 || return 1
    for i in 2 3 4; do
        mkdir -p "$work/data/$i/meta" "$work/data/$i/disk"
        echo "$work/data/$i/disk" >"$work/data/$i/disks"
        cat >"$work/data/$i/chunks.cfg" <<END
$settings
DATA_PATH = $work/data/$i/meta
HDD_CONF_FILENAME = $work/data/$i/disks
BIND_HOST = $(moosefs_host $i)
MASTER_HOST = $(moosefs_host 1)
CSSERV_LISTEN_HOST = $(moosefs_host $i)
END
        start_peer "chunks$i" mfschunkserver -f -c "$work/data/$i/chunks.cfg" start
    done
}

# The master gives out no chunks before it knows all servers.
moosefs_has_copies() {
    timeout 10 sh -c "echo x >'$work/moosefs/probe' && sync '$work/moosefs/probe'" &&
        moosefs_tool mfscheckfile "$work/moosefs/probe" | grep -q 'with 3 copies'
}

mount_moosefs() {
    start_peer moosefs mfsmount -f -H "$(moosefs_host 1)" "$work/moosefs"
    wait_for 30 mountpoint -q "$work/moosefs" || return 1
    # Copies of everything, and no waste basket.
    moosefs_tool mfssetgoal -r 3 "$work/moosefs" && moosefs_tool mfssettrashtime -r 0 "$work/moosefs" || return 1
    wait_for 60 moosefs_has_copies && rm "$work/moosefs/probe"
} >>"$work/moosefs.log" 2>&1

end_moosefs() { :; } # end_cluster kills its servers, which would take 6 s to stop

# ---- Redis: one that takes requests and two replicas. What was acknowledged survives a kill -9 and is
# synced every second, as a toystore node does it. ----

redis_replicates() { [ "$(redis-cli -h 127.0.0.1 -p 7001 info replication | grep -c state=online)" = 2 ]; }

begin_redis() {
    local i replica
    for i in 1 2 3; do
        mkdir -p "$work/data/$i"
        replica=()
        [ $i = 1 ] || replica=(--replicaof 127.0.0.1 7001)
        start_peer "redis$i" redis-server --bind 127.0.0.1 --port 700$i --dir "$work/data/$i" --save '' \
            --appendonly yes --appendfsync everysec --repl-diskless-sync-delay 0 "${replica[@]}"
        wait_for 10 listens 127.0.0.1 700$i || return 1
    done
    wait_for 30 redis_replicates
}
mount_redis() { :; }
end_redis() { stop_peers redis3 redis2 redis1; }

# ---- S3 servers: the first node listens at port 9000, and accepts the key of make_access_key. ----

make_access_key() { # in the form that Garage demands
    export AWS_ACCESS_KEY_ID=GK000000000000000000000001
    AWS_SECRET_ACCESS_KEY=$(openssl rand -hex 32)
    export AWS_SECRET_ACCESS_KEY
}

garage_ask() { garage -c "$work/garage$1.toml" "${@:2}" 2>>"$work/garage.log"; }

begin_garage() { # NODES [LINE OF THE CONFIGURATION]
    local i id
    for ((i = 1; i <= $1; i++)); do
        cat >"$work/garage$i.toml" <<END
metadata_dir = "$work/d$i/meta"
data_dir = "$work/d$i/data"
replication_factor = $1
${2:-}
rpc_bind_addr = "$(host $i):3901"
rpc_public_addr = "$(host $i):3901"
rpc_secret = "$AWS_SECRET_ACCESS_KEY"
[s3_api]
s3_region = "us-east-1"
api_bind_addr = "$(host $i):9000"
END
        RUST_LOG=warn start_peer "garage$i" garage -c "$work/garage$i.toml" server
        wait_for 30 garage_ask $i status || return 1
        id=$(garage_ask $i node id -q)
        [ $i = 1 ] || garage_ask 1 node connect "$id" || return 1
        wait_for 30 garage_ask 1 layout assign -z "zone$i" -c 10G "${id%@*}" || return 1
    done
    garage_ask 1 layout apply --version 1 &&
        wait_for 30 garage_ask 1 key import --yes "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" &&
        garage_ask 1 key allow --create-bucket "$AWS_ACCESS_KEY_ID"
}

begin_minio() { # one node with one disk
    MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY \
        MINIO_BROWSER=off MINIO_UPDATE=off MINIO_CALLHOME_ENABLE=off \
        start_peer minio minio server --quiet --certs-dir "$work/d1-certs" --address "$(host 1):9000" "$work/d1"
    wait_for 30 listens "$(host 1)" 9000
}
