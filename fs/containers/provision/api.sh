# shellcheck shell=bash disable=SC2154 # toystore-provision sets the variables
# The provisioner's requests to the Kubernetes API.
page_size=500
CONFLICT=4 # the status of api if the object has changed since it was read
collections=(/apis/storage.k8s.io/v1/storageclasses /api/v1/persistentvolumeclaims /api/v1/persistentvolumes)

request() { # PATH [OPTION OF CURL...]
    # The token is read each time, because Kubernetes renews it. It stays out of the list of processes.
    curl --silent --show-error --fail-with-body --max-time 60 --noproxy '*' --cacert "$account/ca.crt" \
        --header @<(echo "Authorization: Bearer $(<"$account/token")") "${@:2}" "https://$server$1"
}

# api METHOD PATH [JSON]: prints the response, or fails with the server's message.
api() {
    local type=application/json response
    [ "$1" != PATCH ] || type=application/merge-patch+json
    if response=$(request "$2" --header "Content-Type: $type" --request "$1" ${3:+--data-binary "$3"}); then
        printf '%s\n' "$response"
        return
    fi
    echo "$1 $2: $(jq -r '.message // empty' <<<"$response" 2>/dev/null)" >&2
    [ "$(jq -r .reason <<<"$response" 2>/dev/null)" != Conflict ] || return $CONFLICT
    return 1
}

# list COLLECTION: prints {version, items}. The pages are from one point in time. After a failure, the output is incomplete.
list() {
    local next=''
    while :; do
        beat
        api GET "$1?limit=$page_size${next:+&continue=$next}" | jq -rc '(.metadata.continue // "" | @uri),
            {version: .metadata.resourceVersion, items: [.items[] | del(.metadata.managedFields)]}' >"$scratch/page" &&
            { read -r next && cat; } <"$scratch/page" || exit 1
        [ -n "$next" ] || break
    done | jq -cs '{version: .[0].version, items: [.[].items[]]}'
}

# Writes all collections to $scratch/lists, and prepares watch_lists.
read_lists() {
    local collection
    for collection in "${collections[@]}"; do
        list "$collection" || return 1
    done >"$scratch/lists"
    # A claim that was bound to our volume by hand does not name the driver. A watch that has expired sends ERROR.
    jq -rs --arg driver "$driver" '(map(.version) | join(" ")), $driver, "\"ERROR\"",
        (.[2].items[].metadata | select(.annotations["pv.kubernetes.io/provisioned-by"] == $driver) | .name)' \
        "$scratch/lists" | { read -r collection && echo "$collection" >"$scratch/versions" && cat >"$scratch/concerns"; }
}

# Watches for one interval. Succeeds only if no object that concerns us has changed since read_lists.
watch_lists() {
    local versions i pid pids=() status=0
    read -ra versions <"$scratch/versions" && [ ${#versions[@]} = ${#collections[@]} ] || return 1
    for i in "${!collections[@]}"; do
        request "${collections[i]}?watch=true&resourceVersion=${versions[i]}&timeoutSeconds=$interval_s" \
            >"$scratch/changes.$i" 2>/dev/null &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || status=1
    done
    grep -qFf "$scratch/concerns" "$scratch"/changes.*
    [ $? = 1 ] && [ $status = 0 ]
}
