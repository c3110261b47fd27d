#!/usr/bin/env bash
# The image of fs/image, unpacked by umoci and run by runc: a node with S3 and a first key, its settings, its
# health check, and a cluster of three. The containers share this test's network.
needs="umoci runc" prepares=image
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"

mkdir "$work/layout"
tar -C "$work/layout" -xf "$built/image.tar"
umoci unpack --image "$work/layout:latest" "$work/bundle" || die "umoci cannot unpack the image"
rootfs=$work/bundle/rootfs
config=$work/layout/$(jq -r '.[0].Config' "$work/layout/manifest.json")
mapfile -t health_check < <(jq -r '.config.Healthcheck.Test[1:][]' "$config")
prints 900:700 stat -c %u:%a "$rootfs/data" || fail "the owner of /data"
[ -s "$rootfs/usr/share/doc/libc6/copyright" ] && [ -s "$rootfs/usr/share/doc/toystore/copyright" ] || fail "no licences"
grep -qx 'Package: toystore' "$rootfs/var/lib/dpkg/status" || fail "scanners cannot see the package"
chroot "$rootfs" toystore-provision --help 2>&1 | grep -v ^usage: && fail "the provisioner is incomplete"
# shellcheck source=fs/containers/bootstrap.sh
. "$shipped/bootstrap.sh"
prints ppc64le jq -r .architecture <(oci_platform ppc64el) || fail "an architecture has Debian's name"

# This machine's cgroups are not the test's to change, and runc --rootless does without them.
while read -r point; do
    mount -o remount,bind,ro "$point"
done < <(findmnt -rn -t cgroup,cgroup2 -o TARGET)
runc() { command runc --root "$work/runc" --rootless true "$@"; }
mkdir -m 755 "$work/secrets"
name_hosts() { printf '127.0.0.1 localhost\n%s box1\n%s box2\n%s box3\n' "$@" >"$work/hosts"; }
name_hosts "$(host 1)" "$(host 2)" "$(host 3)"

# start NAME [VARIABLE=VALUE...] [-- ARGUMENT...]: a read-only container. As in Docker, each volume of the image, such
# as $work/NAME/data, begins as a copy of the image's directory.
mapfile -t image_volumes < <(jq -r '.config.Volumes | keys[]' "$config")
start() {
    local name=$1 volume
    shift
    for volume in "${image_volumes[@]}"; do
        [ -d "$work/$name$volume" ] || { mkdir -p "$work/$name${volume%/*}" && cp -a "$rootfs$volume" "$work/$name$volume"; }
    done
    jq --arg name "$name" --arg work "$work" --arg words "$(printf '%s\n' "$@")" --slurpfile image "$config" '
        ($words | split("\n")) as $words | ($words | index(["--"]) // length) as $variables
        | def bind($from; $to): {type: "bind", source: "\($work)/\($from)", destination: $to, options: ["bind"]};
        .process.env += $words[:$variables]
        | if $variables < ($words | length) then .process.args = .process.args[:1] + $words[$variables + 1:] else . end
        | .process.terminal = false | .process.capabilities = {} | .hostname = $name
        | .root = {path: "\($work)/bundle/rootfs", readonly: true}
        | del(.linux.resources, (.linux.namespaces[] | select(.type == "network" or .type == "cgroup")))
        | .mounts |= map(select(.destination | startswith("/sys") or in($image[0].config.Volumes) | not))
            + [($image[0].config.Volumes | keys[] | bind($name + .; .)),
               bind("secrets"; "/run/secrets"), bind("hosts"; "/etc/hosts")]' \
        "$work/bundle/config.json" >"$work/$name/config.json"
    runc run --bundle "$work/$name" "$name" >"$work/$name.log" 2>&1 </dev/null &
    pid_of[$name]=$!
}
ends_with() { # NAME STATUS
    wait_for 30 has_ended "${pid_of[$1]}" || die "$1 keeps running"
    wait "${pid_of[$1]}"
    local status=$?
    unset "pid_of[$1]"
    [ $status = "$2" ] || fail "$1 ends with $status: $(tail -n 1 "$work/$1.log")"
}
has_ended() { ! builtin kill -0 "$1"; }
stop() { runc kill "$1" TERM && ends_with "$1" 0 || fail "cannot stop $1"; }
inside() { runc exec "$@" </dev/null; }
is_healthy() { inside "$1" "${health_check[@]}"; }
await() { wait_for 60 is_healthy "$1" || die "$1 does not become healthy"; }
logs() { wait_for 60 grep -q -- "$2" "$work/$1.log" || fail "$1 does not log '$2'"; }
keys_of() { inside "$1" toystore --json key ls | jq -r 'map(.access_key) | join(" ")'; }
s3() { python3 "$here/../s3/s3client.py" "$@"; }

export AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY="p:a'ss\$word#1"
key=("TOYSTORE_ACCESS_KEY=$AWS_ACCESS_KEY_ID" "TOYSTORE_SECRET_KEY=$AWS_SECRET_ACCESS_KEY")
toystore secret >"$work/secrets/cluster"
echo short >"$work/secrets/short"
# As editors on Windows save them.
printf '\xef\xbb\xbf%s \r\n\r\n' "$AWS_SECRET_ACCESS_KEY" >"$work/secrets/key"
printf '\xff\xfea\0d\0m\0i\0n\0\r\0\n\0' >"$work/secrets/access-key"
chmod 444 "$work"/secrets/* # as engines mount them
install -m 600 "$work/secrets/cluster" "$work/secrets/of-root"
secret=TOYSTORE_SECRET_FILE=/run/secrets/cluster

# ---- wrong settings are refused before anything is stored ----
refuses() { # MESSAGE SETTING...
    start bad "${@:2}"
    ends_with bad 2
    grep -qF -- "$1" "$work/bad.log" || fail "${*:2}: $(cat "$work/bad.log")"
    prints '' ls -A "$work/bad/data" || die "${*:2} has written to the volume"
}
refuses '--s3 banana: must be' TOYSTORE_S3=banana
refuses '--replicas 99: must be' TOYSTORE_REPLICAS=99
refuses '--expect x: must be' "$secret" TOYSTORE_EXPECT=x
refuses '--store tape: must be' TOYSTORE_STORE=tape
refuses '/run/secrets/none' TOYSTORE_S3_CERT=/run/secrets/none
refuses 'no such address' "$secret" TOYSTORE_HOST=192.0.2.1
refuses 'TOYSTORE_REPLICA: no such variable' TOYSTORE_REPLICA=1
refuses 'cannot write to /srv' TOYSTORE_DISK=/srv
refuses 'inside the data directory' TOYSTORE_DISK=/data/disk
refuses 'needs both' TOYSTORE_ACCESS_KEY=admin
refuses 'a secret key has' TOYSTORE_ACCESS_KEY=admin TOYSTORE_SECRET_KEY=short
refuses 'remove one' "${key[@]}" TOYSTORE_SECRET_KEY_FILE=/run/secrets/key
refuses '/run/secrets/short: line 1' TOYSTORE_SECRET_FILE=/run/secrets/short TOYSTORE_HOST=127.0.0.1
refuses 'that user 900 can read' TOYSTORE_SECRET_FILE=/run/secrets/of-root
refuses 'a witness cannot create' TOYSTORE_WITNESS=True
refuses 'a witness cannot create' TOYSTORE_SEED=, -- --witness
refuses 'except --config' -- --config /run/secrets/key
for setting in TOYSTORE_HOST=192.0.2.1 TOYSTORE_ADVERTISE=127.0.0.1 TOYSTORE_SEED=127.0.0.1,box2 TOYSTORE_HTTP=8080; do
    refuses 'needs a cluster secret' "$setting"
done
refuses 'needs a cluster secret' -- toystored --advertise 192.0.2.1

# ---- one node: an object survives a restart ----
start one "${key[@]}" TOYSTORE_PORT=tcp://10.96.0.9:9000 TOYSTORE_S3_SERVICE_HOST=10.96.0.9
await one
prints 900 inside one id -u || fail "the user"
listeners() { ss -Hltun | awk '{print $5}' | sort -u | xargs; }
prints '0.0.0.0:9000 127.0.0.1:3001 127.0.0.1:7946' listeners || fail "the ports without a secret"
# Settings are not tried on the node's own ports, where other nodes would take the trial for a wrong cluster.
refuses 'a secret key has' TOYSTORE_S3=9001 TOYSTORE_ACCESS_KEY=admin TOYSTORE_SECRET_KEY=short
head -c 300000 /dev/urandom >"$work/object"
s3 127.0.0.9:9000 PUT /photos && s3 127.0.0.9:9000 PUT /photos/a "@$work/object" || fail "cannot store an object"
stop one
grep -qF "$AWS_SECRET_ACCESS_KEY" "$work/one.log" && fail "the secret key is in the log"
start one -- toystored --data /data
await one
has_object() { s3 "$1" GET /photos/a | cmp - "$work/object"; }
wait_for 30 has_object 127.0.0.9:9000 || fail "the object is gone after a restart"
node=$(pgrep -x toystored)
builtin kill -STOP "$node"
timeout 2 runc --root "$work/runc" --rootless true exec one "${health_check[@]}" 2>/dev/null && fail "a stopped node is healthy"
builtin kill -CONT "$node"
stop one

# ---- changed key variables revoke nothing, and add nothing ----
start one TOYSTORE_ACCESS_KEY=other TOYSTORE_SECRET_KEY=short
logs one 'other is not added'
prints admin keys_of one || fail "the keys after a change of the variables"
wait_for 30 has_object 127.0.0.9:9000 || fail "the first key has stopped working"
stop one

# ---- in memory, and without a default key ----
start memory TOYSTORE_STORE=memory
await memory
logs memory 'S3 has no access key'
prints '' keys_of memory || fail "there is a default key"
inside memory toystore put a b || fail "cannot write to a node in memory"
stop memory
prints '' ls -A "$work/memory/data" || fail "a node in memory writes to the volume"

# ---- a command that needs a temporary file, started without the entry point, by any user ----
start large
await large
deep=$(printf '%0250d/' {1..14}) # hard links with long paths weigh as much as many files
python3 "$here/../backup/shapes.py" pairs 2000 | runc exec large toystore restore - "$deep" || die "cannot create the tree"
inside --env TMPDIR=/missing large toystore backup - 2>&1 >/dev/null | grep -q "temporary file" ||
    die "the backup needs no temporary file"
for user in 900 0 1000; do
    inside --user $user large toystore backup - >"$work/large.tar" &&
        prints 4000 grep -c document- <(tar -tf "$work/large.tar") || fail "a large backup by user $user"
done
stop large

# ---- three nodes, with secrets from files ----
member() { # I [SETTING...]
    start "box$1" "$secret" "TOYSTORE_S3=$(host "$1"):9000" TOYSTORE_PROBE_INTERVAL=200 \
        TOYSTORE_ACCESS_KEY_FILE=/run/secrets/access-key TOYSTORE_SECRET_KEY_FILE=/run/secrets/key "${@:2}"
}
member 2 "TOYSTORE_SEED=box1 box2" TOYSTORE_EXPECT=2
member 1 TOYSTORE_SEED=box1,box2 TOYSTORE_EXPECT=2
# As in the guide, the command does not wait for the container's health check.
wait_for 60 inside box1 test -d /dev/shm/toystore || die "box1 does not start"
inside box1 toystore status --wait 90 >"$work/out" 2>&1 || fail "a command in a new container: $(grep ^toystore: "$work/out")"
await box1
wait_for 60 s3 "$(host 2):9000" PUT /photos || fail "the cluster has no first key"
toystore --node "$(host 1)" ring >/dev/null 2>&1 && fail "the node admits a client without the secret"
logs box1 'access key admin'
logs box2 'access key admin'

# A node that joins does not bring back the only key, which was revoked.
inside box1 toystore key rm admin || fail "key rm"
member 3 -- --seed box1
logs box3 'admin is not added'
prints '' keys_of box3 || fail "the revoked key is back"
wait_for 90 inside box1 toystore status || fail "the cluster is not well"

new_secret=$(toystore secret)
(umask 077 && echo "$new_secret" | cat - "$work/secrets/cluster" >"$work/second")
echo "$new_secret" >>"$work/secrets/cluster"
wait_for 30 toystore --node "$(host 1)" --secret-file "$work/second" ring || fail "a changed secret file is not read"

cp "$work/secrets/cluster" "$work/valid"
echo short >"$work/secrets/cluster"
logs box1 '/run/secrets/cluster: line 1'
is_healthy box1 || fail "an invalid secret file makes a working node unhealthy"
cat "$work/valid" >"$work/secrets/cluster"

# The health check needs no other node.
stop box3
inside box1 toystore status >/dev/null 2>&1 && fail "the cluster is well without a node"
is_healthy box1 || fail "unhealthy while another node is down"
stop box2
stop box1

# All nodes return at other addresses, and the first of them starts alone.
name_hosts "$(host 4)" "$(host 5)" "$(host 6)"
member 1 TOYSTORE_SEED=box1,box2 TOYSTORE_EXPECT=2
await box1
member 2 TOYSTORE_SEED=box1,box2 TOYSTORE_EXPECT=2
member 3 TOYSTORE_SEED=box1
inside box1 toystore status --wait 90 >"$work/out" 2>&1 || fail "not well at other addresses: $(grep ^toystore: "$work/out")"
grep -q "^rpc_address *$(host 4):" "$work/out" || fail "the node has its old address"
prints '' keys_of box1 || fail "a restart has brought the revoked key back"
for name in box1 box2 box3; do stop $name; done

# ---- the guide's upgrade, with the node of release 0.3.0 in the image ----
old=$("$here/../upgrade/build_release.sh" "$BUILD" 7) || exit
cp "$rootfs/usr/sbin/toystored" "$work/toystored"
start_from() { cp "$1/toystored" "$rootfs/usr/sbin" && start held && await held; }
protocol() { inside held toystore --json status | jq .protocol; }
start_from "$old"
inside held touch /data/hold-upgrade && inside held toystore put a b || fail "cannot hold the upgrade"
for programs in "$work" "$old" "$work"; do
    stop held
    start_from "$programs"
    inside held toystore status --wait 60 >"$work/out" 2>&1 && prints 7 protocol || fail "a held node: $(cat "$work/out")"
done
inside held toystore upgrade --finish && [ "$(protocol)" -gt 7 ] && prints b inside held toystore get a || fail "upgrade --finish"
stop held
