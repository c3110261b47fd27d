# shellcheck shell=bash disable=SC2154 # toystore-provision sets the variables
# The jobs that toystore-provision.jq decides on. Each function job_ACTION runs with set -e, can be repeated after a
# crash, and prints what it has done.

field() { jq -rc "$1 // empty" <<<"$job"; }

# set_finalizer present|absent: changes the job's object, unless it is gone or has been replaced.
# Conflicts are normal, because Kubernetes binds a claim as soon as its volume exists.
set_finalizer() {
    local patch attempt attempts_max=8
    for ((attempt = 0; attempt < attempts_max; attempt++)); do
        patch=$(api GET "$path" | jq -c --arg driver "$driver" --arg want "$1" --arg uid "$uid" '.metadata | {metadata: {
            uid: $uid, resourceVersion,
            finalizers: ((.finalizers // []) - [$driver] + if $want == "present" then [$driver] else [] end)}}')
        api PATCH "$path" "$patch" >/dev/null && return 0
        [ $? = "$CONFLICT" ] || break
    done
    return 1
}

report() { # TYPE REASON MESSAGE
    local event
    say "${namespace:+$namespace/}$name: $3"
    event=$(jq -c --arg type "$1" --arg reason "$2" --arg message "${3:0:1000}" --arg driver "$driver" '
        (now | todate) as $now | {metadata: {generateName: "toystore-"}, involvedObject: .object, type: $type,
        reason: $reason, message: $message, source: {component: $driver}, count: 1,
        firstTimestamp: $now, lastTimestamp: $now}' <<<"$job")
    api POST "/api/v1/namespaces/${namespace:-default}/events" "$event" >/dev/null
}

# ---- claims ----

# Release 0.3.0 had no work directories. Its record of an unfinished volume is only the claim's finalizer.
take_over_old_work() {
    local snapshots snapshot
    snapshots=$(ls .toystore/at)
    while read -r snapshot; do
        [[ ! $snapshot =~ ^provision-$volume-[0-9]+$ ]] || store snapshot --release "$snapshot"
    done <<<"$snapshots"
    if has_directory "$directory.new"; then
        need_unused "$directory.new"
        discard "$directory.new"
    fi
    open_work "$work"
    ! has_directory "$directory" || record_inode "$directory"
}

begin_work() {
    [ -z "$(field .has_finalizer)" ] || has_directory "$work" || take_over_old_work
    open_work "$work"
}

end_work() {
    set_finalizer absent
    ! is_our_work "$work" || close_work "$work"
}

record_inode() { # PATH
    local inode
    inode=$(inode_of "$1")
    write_record "$work/inode" "$inode"
}

# Gives the directory its quota and its PersistentVolume, which is its record from then on.
publish() {
    local bytes inode recorded manifest policy=.
    bytes=$(field .bytes)
    inode=$(inode_of "$directory")
    recorded=$(read_record "$work/inode")
    [ "$inode" = "$recorded" ] || policy='.spec.persistentVolumeReclaimPolicy = "Retain"'
    manifest=$(field ".manifest | .metadata.annotations[\"toystore/inode\"] = \"$inode\" | $policy")
    sync volumes
    [ -z "$bytes" ] || set_quota "$directory" "$bytes"
    api POST /api/v1/persistentvolumes "$manifest" >/dev/null
    if [ "$inode" = "$recorded" ]; then
        echo "created $mount/$directory${source:+ as a clone of $source}"
    else
        echo "the provisioner has not created $mount/$directory, so its volume has the policy Retain"
    fi
}

want_clone() {
    local history
    history=$(store --json config history | jq -r .history)
    [ "$history" = on ] || fail "a clone needs snapshots; run toystore config history on"
    has_directory "volumes/$source" || fail "$mount/volumes/$source, the directory of the data source, does not exist"
    want_task "$volume" clone "$node" "volumes/$source" "$work/tree"
}

job_provision() {
    local source problem
    ! is_task_running "$volume" || return 0
    source=$(field .source) problem=$(field .source_problem)
    [ -z "$problem" ] || has_directory "$directory" || has_directory "$work/tree" || fail "$problem"
    begin_work
    set_finalizer present
    if ! has_directory "$directory"; then
        if [ -z "$source$problem" ]; then
            mkdir -p "$work/tree"
            chmod 777 "$work/tree"
            sync "$work/tree"
        elif ! has_directory "$work/tree"; then # a clone appears complete, or not at all
            want_clone
            return
        fi
        record_inode "$work/tree"
        need_lock
        mv -T "$work/tree" "$directory"
    fi
    publish
    end_work
}

# The claim has our finalizer, but is not to be provisioned any more. A directory without a volume gets one all
# the same. If the claim is deleted, Kubernetes releases that volume, and the reclaim policy decides.
job_finish() {
    local manifest
    manifest=$(field .manifest)
    if [ -n "$manifest" ]; then
        begin_work
        ! has_directory "$directory" || publish
    fi
    end_work
}

job_expand() {
    local capacity
    capacity=$(field '{capacity: {storage: .size}}')
    has_directory "$directory" || fail "$mount/$directory does not exist"
    set_quota "$directory" "$(field .bytes)"
    api PATCH "/api/v1/persistentvolumes/$volume" "{\"spec\": $capacity}" >/dev/null
    api PATCH "$path/status" "{\"metadata\": {\"uid\": \"$uid\"}, \"status\": $capacity}" >/dev/null
    echo "raised the quota to $(field .size)"
}

# ---- volumes ----

# Ends the job unless the directory is the one that was created for the volume. Release 0.3.0 recorded no inode number.
# Its record is the quota, which applies neither to a new directory of the same name nor to a mirror.
need_record() {
    local inode recorded limit
    inode=$(inode_of "$directory")
    recorded=$(field .inode)
    if [ -z "$recorded" ]; then
        limit=$(file_limit_of "$directory")
        [ -z "$limit" ] || return 0
    fi
    [ "$inode" = "$recorded" ] ||
        fail "no record shows that the present $mount/$directory was created for this volume; set the policy to Retain," \
            "or allow its deletion with: kubectl annotate --overwrite pv $volume toystore/inode=$inode"
}

# The list may be old by now. This fails if the volume has changed since, as to the policy Retain.
mark_deleted() { api DELETE "$path" "$(field '{preconditions: (.object | {uid, resourceVersion})}')" >/dev/null; }

job_delete() {
    local undo=''
    if has_directory "$directory"; then
        need_record
        need_unused "$directory"
        mark_deleted
        remove_inner_settings "$directory"
        undo=$(remove_tree "$directory")
        sync volumes
    else
        [ -z "$(field .may_be_elsewhere)" ] ||
            fail "$mount/$directory does not exist, and the volume records no cluster;" \
                "if the right store is mounted, run: kubectl delete pv $volume"
        mark_deleted
    fi
    remove_setting quota "$directory"
    set_finalizer absent
    if [ -n "$undo" ]; then
        echo "deleted $mount/$directory; $undo"
    elif [ -n "$(field .has_finalizer)" ]; then # another finalizer may keep the volume for many passes
        echo "the volume is deleted; $mount/$directory was already gone"
    fi
}

# The volume has lost our finalizer, which must keep it until its directory is gone.
job_protect() { set_finalizer present; }

job_keep() {
    set_finalizer absent
    echo "the volume is deleted; its directory and quota stay"
}

job_wait() {
    [ ! -e "$pause_file.reported" ] || return 0
    echo "the volume stays until its clone $(field .clone) exists or is deleted"
    : >"$pause_file.reported"
}

job_refuse() { fail "$(field .problem)"; }

# Does the job in $job, unless it is pausing after a failure. A change of its object ends the pause.
run_job() {
    local action volume directory work name namespace uid version path said reason pause_s=0 due=0 status
    read -r action volume name uid version namespace <<<"$(field \
        '[.action, .volume, (.object | .name, .uid, .resourceVersion, .namespace)] | join(" ")')"
    directory=volumes/$volume work=$work_area/$volume
    path=/api/v1/persistentvolumes/$name reason=VolumeDelete
    [ -z "$namespace" ] || path=/api/v1/namespaces/$namespace/persistentvolumeclaims/$name reason=Provisioning
    [ "$action" != expand ] || reason=VolumeResize
    [ "$action" != wait ] || reason=VolumeProtection
    local pause_file=$scratch/pauses/$uid.$version.$action
    [ ! -e "$pause_file" ] || read -r pause_s due <"$pause_file"
    [ "$SECONDS" -ge "$due" ] || { want_pass_by "$due" && return 0; }
    said=$(
        set -e
        "job_$action" 2>"$scratch/errors" </dev/null
    )
    status=$?
    if [ $status = 0 ]; then
        [ -z "$said" ] || report Normal "${reason}Succeeded" "$said"
        return 0
    fi
    pause_s=$((pause_s == 0 ? interval_s : 2 * pause_s > pause_max_s ? pause_max_s : 2 * pause_s))
    echo "$pause_s $((SECONDS + pause_s))" >"$pause_file"
    want_pass_by $((SECONDS + pause_s))
    report Warning "${reason}Failed" "$(tail -n 3 "$scratch/errors" | paste -sd ' ')"
    return 1
}
