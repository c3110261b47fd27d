# The decisions of toystore-provision. The input is an array of the API's lists of storage classes, claims and
# volumes. $mount is the mount point, and $cluster the id of its cluster. The output is one job for each object that
# needs work:
#
#   action    provision, finish, expand, protect, delete, keep, wait or refuse; see provision/jobs.sh
#   object    a reference to the claim or volume
#   volume    the name of the volume and of its directory
#   ...       the arguments of the action

def driver: "toystore/directory"; # the name of the provisioner, and of its finalizer on claims and volumes

# A Kubernetes quantity in bytes, rounded up.
def bytes:
    capture("^(?<number>[+]?[0-9.]+([eE][-+]?[0-9]+)?)(?<unit>.*)$")
    | (.number | ltrimstr("+") | tonumber) * {
        "": 1, n: 1e-9, u: 1e-6, m: 1e-3, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18,
        Ki: pow(2; 10), Mi: pow(2; 20), Gi: pow(2; 30), Ti: pow(2; 40), Pi: pow(2; 50), Ei: pow(2; 60)}[.unit]
    | ceil;

def request: .spec.resources.requests.storage;
def is_too_large: (request | bytes) > pow(2; 53); # jq would round it
def too_large: "the request of \(request) is over the limit of 8Pi";
def directory($name): "\($mount)/volumes/\($name)";
def is_deleted: .metadata.deletionTimestamp != null;
def has_finalizer: any(.metadata.finalizers[]?; . == driver);
def by(key): map({key: key, value: .}) | from_entries;
def groups(key): group_by(key) | by(.[0] | key);
def full_name: "\(.namespace)/\(.name)";
def class_name: .metadata.annotations["volume.beta.kubernetes.io/storage-class"] // .spec.storageClassName // "";
def data_source: .spec.dataSourceRef // .spec.dataSource;
def names_claim: .kind == "PersistentVolumeClaim" and (.apiGroup // "") == "";
def deletes_data: .spec.persistentVolumeReclaimPolicy == "Delete";

# Kubernetes sets these annotations when no existing volume fits, and a delayed binding is due.
def is_handed_to_us:
    .metadata.annotations
    | (.["volume.kubernetes.io/storage-provisioner"] // .["volume.beta.kubernetes.io/storage-provisioner"]) == driver;

def mounted_cluster: $ARGS.named.cluster;
def cluster: .metadata.annotations["toystore/cluster"]; # null in the volumes of release 0.3.0
def is_elsewhere: cluster != null and cluster != mounted_cluster;
def elsewhere:
    "the volume \(.metadata.name) is in the toystore cluster \(cluster), but the provisioner's node has the cluster "
    + "\(mounted_cluster) at \($mount); mount the right one, or if you have moved the volume there, run: "
    + "kubectl annotate --overwrite pv \(.metadata.name) toystore/cluster=\(mounted_cluster)";

# Only such a volume is ever cloned, expanded or deleted.
def is_ours:
    .metadata.annotations["pv.kubernetes.io/provisioned-by"] == driver
    and (.metadata.name // "" | test("^pvc-[0-9a-f-]{36}$"))
    and .spec.local.path == directory(.metadata.name);

def job($action; $kind; $volume):
    {action: $action, volume: $volume, has_finalizer: has_finalizer,
     object: ({apiVersion: "v1", kind: $kind} + (.metadata | {name, namespace, uid, resourceVersion}))};
def claim_job($action): job($action; "PersistentVolumeClaim"; .spec.volumeName // "pvc-\(.metadata.uid)");
def volume_job($action): job($action; "PersistentVolume"; .metadata.name);

# The PersistentVolume for a claim. If the storage class is gone, so is the permission to delete data.
# The type hostPath would be exempt from fsGroup, but a container that restarts without the mount could get a local directory.
def new_volume($class):
    "pvc-\(.metadata.uid)" as $name
    | {apiVersion: "v1", kind: "PersistentVolume",
       metadata: {name: $name, finalizers: [driver],
                  annotations: {"pv.kubernetes.io/provisioned-by": driver, "toystore/cluster": mounted_cluster}},
       spec: {
           storageClassName: class_name,
           persistentVolumeReclaimPolicy: ($class.reclaimPolicy // "Retain"),
           mountOptions: $class.mountOptions,
           capacity: {storage: request},
           accessModes: .spec.accessModes,
           claimRef: ({apiVersion: "v1", kind: "PersistentVolumeClaim"} + (.metadata | {name, namespace, uid})),
           local: {path: directory($name)},
           nodeAffinity: {required: {nodeSelectorTerms: [
               {matchExpressions: [{key: "toystore/mounted", operator: "In", values: ["true"]}]}]}}}};

# Why the claim cannot have a volume, or null.
def claim_problem($class):
    if .spec.volumeMode == "Block" then "block volumes are not supported; use volumeMode Filesystem"
    elif .spec.selector != null then "a claim with a selector cannot be provisioned; remove the selector"
    elif (.spec.volumeAttributesClassName // "") != "" then "volume attributes are not supported; remove that class"
    elif ($class.parameters | length) + ($class.allowedTopologies | length) > 0 then
        "the storage class \($class.metadata.name) has parameters or allowedTopologies; remove them"
    elif is_too_large then too_large
    else null end;

# The volumes of deleted claims that this claim may mean by its data source, the most likely one first. A claim is
# renamed by cloning and deleting it, and both may happen between two passes. A volume that was already retained
# when the clone was requested is never meant: its namespace may have a new owner.
def former_sources($claims; $unclaimed):
    def released_at: if .status.phase == "Bound" then "not yet" else .status.lastPhaseTransitionTime end; # sorts last
    .metadata as {$namespace, creationTimestamp: $requested_at}
    | (data_source | select(names_claim and (.namespace // $namespace) == $namespace) | "\($namespace)/\(.name)") as $name
    | ($unclaimed[$name] // [] | sort_by(released_at))
    | if $claims[$name] == null then (.[] | select(released_at >= $requested_at)), (reverse[] | select(deletes_data))
      elif $claims[$name].metadata.creationTimestamp >= $requested_at then .[] | select(released_at >= $requested_at)
      else empty end;

# {source: VOLUME} for a clone, {source_problem: TEXT} if that is not possible, and otherwise {}.
def source_of($claims; $volumes; $unclaimed):
    data_source as $reference
    | $claims["\(.metadata.namespace)/\($reference.name)"] as $claim
    | ([former_sources($claims; $unclaimed)][0]
       // ($volumes[$claim.spec.volumeName // ""]
           | select($claim.status.phase == "Bound" and .spec.claimRef.uid == $claim.metadata.uid))
       // null) as $volume
    | if $reference == null then {}
      elif $reference | names_claim | not then
          {source_problem: "a \($reference.kind) is not supported as a data source; name a claim"}
      elif ($reference.namespace // .metadata.namespace) != .metadata.namespace then
          {source_problem: "the data source must be in the namespace of this claim"}
      elif $volume == null then
          {source_problem: "the data source \($reference.name) is not a bound claim; waiting for it"}
      elif ($volume | class_name) != class_name or ($volume | is_ours | not) then
          {source_problem: "the data source \($reference.name) was not provisioned for the same storage class"}
      elif $volume | is_elsewhere then {source_problem: ($volume | elsewhere)}
      elif (request | bytes) < ($volume.spec.capacity.storage | bytes) then
          {source_problem: "request at least \($volume.spec.capacity.storage), the size of the data source"}
      else {source: $volume.metadata.name} end;

def awaits_volume($volumes): .spec.volumeName == null and $volumes["pvc-\(.metadata.uid)"] == null and (is_deleted | not);

# $mount_problem says why the mounted store is not the one that the pods use, or is null.
def jobs_of_claim($classes; $claims; $volumes; $unclaimed; $mount_problem):
    $classes[class_name] as $class
    | $volumes[.spec.volumeName // ""] as $bound
    | if $class.provisioner == driver and awaits_volume($volumes) and is_handed_to_us then
          (claim_problem($class) // $mount_problem) as $problem
          | if $problem then claim_job("refuse") + {problem: $problem}
            else claim_job("provision") + {bytes: (request | bytes), manifest: new_volume($class)}
                + source_of($claims; $volumes; $unclaimed) end
      elif has_finalizer then
          claim_job("finish") + {volume: "pvc-\(.metadata.uid)"}
          + if $volumes["pvc-\(.metadata.uid)"] != null or .spec.volumeName == "pvc-\(.metadata.uid)" then {}
            elif $mount_problem then {action: "refuse", problem: $mount_problem}
            elif is_deleted or .spec.volumeName != null then {manifest: new_volume($class)}
            else {manifest: new_volume($class), bytes: (request | bytes)} end # its class is gone, but it will bind
      elif .status.phase == "Bound" and ($bound | is_ours) and $bound.spec.claimRef.uid == .metadata.uid
          and (request | bytes) > (.status.capacity.storage // "0" | bytes) then
          if is_too_large then claim_job("refuse") + {problem: too_large}
          elif $bound | is_elsewhere then claim_job("refuse") + {problem: ($bound | elsewhere)}
          else ([request, $bound.spec.capacity.storage] | max_by(bytes)) as $size
              | claim_job("expand") + {size: $size, bytes: ($size | bytes)} end
      else empty end;

# $wanted has the names of volumes that a claim names, and the UIDs of claims that name none yet.
# $clones has a waiting clone for each volume that may be its source.
def jobs_of_volume($wanted; $clones; $mount_problem):
    .metadata.name as $name
    | def unless_cloned(next): if $clones[$name] then volume_job("wait") + {clone: $clones[$name]} else next end;
    if is_ours and (has_finalizer or is_deleted | not) then volume_job("protect")
    elif .status.phase == "Bound" then empty
    elif is_ours and deletes_data and ($wanted[.spec.claimRef.uid // ""] | not) then
        if $wanted[$name] or (is_deleted or (.status.phase == "Released" and .spec.claimRef.uid != null) | not) then empty
        elif is_elsewhere then volume_job("refuse") + {problem: elsewhere}
        elif cluster == null and $mount_problem then volume_job("refuse") + {problem: $mount_problem}
        else unless_cloned(volume_job("delete") + {
            inode: .metadata.annotations["toystore/inode"], may_be_elsewhere: (cluster == null and (is_deleted | not))})
        end
    elif is_deleted and has_finalizer then unless_cloned(volume_job("keep"))
    else empty end;

map(.items) as [$class_list, $claim_list, $volume_list]
| ($class_list | by(.metadata.name)) as $classes
| ($claim_list | by(.metadata | full_name)) as $claims
| ($volume_list | by(.metadata.name)) as $volumes
| ($claim_list | by(.spec.volumeName // .metadata.uid)) as $wanted
| ($volume_list | map(select(is_ours))) as $ours
| ($ours | map(select(.spec.claimRef | .uid != null and .uid != $claims[full_name].metadata.uid))
    | groups(.spec.claimRef | full_name)) as $unclaimed
| ([$claim_list[] | select(awaits_volume($volumes))
    | {key: former_sources($claims; $unclaimed).metadata.name, value: (.metadata | full_name)}] | from_entries) as $clones
| ($ours | map(select(.status.phase == "Bound" and cluster != null))
    | if . != [] and all(is_elsewhere) then .[0] | elsewhere else null end) as $mount_problem
# Deletions come first, because they free quotas and space.
| ($volume_list[] | jobs_of_volume($wanted; $clones; $mount_problem)),
  ($claim_list[] | jobs_of_claim($classes; $claims; $volumes; $unclaimed; $mount_problem))
