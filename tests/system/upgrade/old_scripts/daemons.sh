# shellcheck shell=bash
# Every option of toystored and mount.toystore, secrets, metrics and alerts.
# shellcheck disable=SC2016,SC2034,SC2154 # the steps expand their own variables, and record.sh has the others

# options_at ADDRESS: sets $options to the options that nodes and mounts share.
options_at() {
    options=(--data "$PWD/data-$1" --host "$1" --rpc-port 3101 --gossip-port 3100 --replicas 1 --write-quorum 1 --read-quorum 1
        --strict-quorum --handoff-interval 200 --probe-interval 500 --store rocksdb --cluster other --name other --zone a
        --weight 2 --partitions 16 --log-level info --config "$PWD/empty.conf")
    since 3 && options+=(--secret-file "$PWD/secret" --http "$1:8080" --http-cert "$PWD/server.pem")
    since 5 && options+=(--disk "$PWD/disk-$1" --advertise "$1" --advertise-rpc-port 3101 --advertise-gossip-port 3100 --expect 1
        --seed "$1:3100" --s3 "$1:9000" --s3-domain s3.example) && mkdir "disk-$1"
    since 6 && options+=(--s3-cert "$PWD/server.pem")
    since 8 && options+=(--cache-size 32)
}
: >empty.conf
(umask 077 && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout - >server.pem 2>/dev/null)
secret=
if since 3; then
    exact '(umask 077; toystore secret >secret) && wc -l <secret'
    secret="--secret-file secret"
fi
options_at 127.0.0.21
toystored "${options[@]}" >"$work/n21.log" 2>&1 &
pid_of[21]=$!
succeeds "until toystore --node 127.0.0.21:3101 $secret status --wait 60; do sleep 0.2; done"
if since 3; then
    exact 'toystore --secret-file secret secret --http | wc -lw'
    exact 'toystore --secret-file secret secret --client client && ls client'
    fails 'toystore --node 127.0.0.21:3101 ls'
    since 4 && exact 'toystore --secret-file secret secret --http --below photos --read-only | cut -d : -f 1'
    since 4 && exact 'toystore --secret-file secret secret --client limited --below photos --read-only && ls limited'
    since 7 && exact 'toystore --secret-file secret secret --http --below photos | cut -d : -f 1'
    since 6 && exact 'toystore --secret-file secret secret --http --metrics | cut -d : -f 1'
    scrape='curl -skf -u "toystore:$(toystore --secret-file secret secret --http)" https://127.0.0.21:8080/.toystore/metrics'
    has_verdict() { eval "$scrape" | grep -x 'toystore_cluster_verdict_known 1' >/dev/null; }
    ! since 6 || wait_for 60 has_verdict || die "the metrics have no verdict"
    # Warnings come and go, so that metric counts by its declaration.
    fields "$scrape"' | grep -v ^toystore_cluster_warning | grep -oE "^toystore_[a-z_]*|TYPE toystore_cluster_warning"'
fi
# An alert that reads other metrics has another meaning. The build only selects the nodes, and the intervals are settings.
metrics_of_alerts() {
    grep -v '^ *#' "$service/alerts.yml" | tr '\n' ' ' | sed 's/- alert: /\n/g' | tail -n +2 | while read -r alert rule || [ -n "$alert" ]; do
        echo "$alert" "$(grep -o 'toystore_[a-z_]*' <<<"${rule%%annotations:*}" | grep -vE 'build_info|interval' | sort -u | paste -sd ,)"
    done
}
export -f metrics_of_alerts
[ ! -e "$manual/../fs/service/alerts.yml" ] || fields metrics_of_alerts
end_nodes 21

options_at 127.0.0.22
run_mount all "${options[@]}"
exact 'echo text >all/file && cat all/file && ls -A all'
end_mount all
run_mount all --host 127.0.0.22 --store memory --partitions 16
end_mount all

for level in error warning debug; do
    toystored --host 127.0.0.23 --store memory --partitions 16 --log-level $level >"$work/n23.log" 2>&1 &
    pid_of[23]=$!
    is_up 23 1
    [ $level = debug ] || end_nodes 23
done
toystore --node 127.0.0.23 put directory/file text
mount_options=("-o timeout=10,locks=local,conflicts=show,allow_other" "-d -o noallow_other")
since 3 && mount_options+=("-o acl,sync,dirsync,cache=none,locks=none" "-o cache=lease,locks=cluster -N /proc/$$/ns/mnt")
since 4 && mount_options+=("-o export,inode32,notify=off" "-o notify=on --root directory")
since 7 && mount_options+=("-o root=directory")
since 5 && mount_options+=("-o suid,dev,noacl,delegate,noexport" "-o nodelegate")
for words in "${mount_options[@]}"; do
    # shellcheck disable=SC2086
    run_mount m --seed 127.0.0.23 --host 127.0.0.24 $words
    exact "ls m # $words"
    since 4 && [[ $words == *timeout* ]] && succeeds 'mount.toystore 127.0.0.23 "$PWD/m" -o remount,ro && ! touch m/new'
    end_mount m
done
since 7 && exact 'mount.toystore 127.0.0.23 "$PWD/m" -o host=127.0.0.24 && mount.toystore none "$PWD/m" -o remount,restart &&
    ls m && umount m'
since 6 && record any '(cd m && mount.toystore . --data ../beside --host 127.0.0.25 --partitions 16) && umount m # --data through the mount point'
since 6 && exact 'mount.toystore 127.0.0.23 "$PWD/m" -o retry,host=127.0.0.24 && until [ -e m/directory ]; do sleep 0.1; done && umount m'
end_nodes 23
fails 'toystored --no-such-option'
fails 'mount.toystore --no-such-option'
