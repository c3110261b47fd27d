# The decisions of toystore-provision. The input is an array of the API's lists of storage classes, claims and
# volumes. $mount is the mount point. The output is one job for each object that needs work:
#
#   action    provision, finish, expand, protect, delete, keep or refuse; see the functions job_* of the script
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

# Only such a volume is ever cloned, expanded or deleted.
def is_ours:
    .metadata.annotations["pv.kubernetes.io/provisioned-by"] == driver
    and (.metadata.name // "" | test("^pvc-[0-9a-f-]{36}$"))
    and .spec.local.path == directory(.metadata.name);

def job($action; $kind; $volume):
    {action: $action, volume: $volume,
     object: ({apiVersion: "v1", kind: $kind} + (.metadata | {name, namespace, uid, resourceVersion}))};
def claim_job($action): job($action; "PersistentVolumeClaim"; .spec.volumeName // "pvc-\(.metadata.uid)");
def volume_job($action): job($action; "PersistentVolume"; .metadata.name);

# The PersistentVolume for a claim. If the storage class is gone, so is the permission to delete data.
def new_volume($class):
    "pvc-\(.metadata.uid)" as $name
    | {apiVersion: "v1", kind: "PersistentVolume",
       metadata: {name: $name, annotations: {"pv.kubernetes.io/provisioned-by": driver}, finalizers: [driver]},
       spec: {
           storageClassName: .spec.storageClassName,
           persistentVolumeReclaimPolicy: ($class.reclaimPolicy // "Retain"),
           mountOptions: $class.mountOptions,
           capacity: {storage: request},
           accessModes: .spec.accessModes,
           claimRef: ({apiVersion: "v1", kind: "PersistentVolumeClaim"} + (.metadata | {name, namespace, uid})),
           local: {path: directory($name)},
           nodeAffinity: {required: {nodeSelectorTerms: [
               {matchExpressions: [{key: "toystore/mounted", operator: "Exists"}]}]}}}};

# Why the claim cannot have a volume, or null.
def claim_problem($class):
    if .spec.volumeMode == "Block" then "block volumes are not supported; use volumeMode Filesystem"
    elif .spec.selector != null then "a claim with a selector cannot be provisioned; remove the selector"
    elif .spec.volumeAttributesClassName != null then "volume attributes are not supported; remove that class"
    elif ($class.parameters | length) + ($class.allowedTopologies | length) > 0 then
        "the storage class \($class.metadata.name) has parameters or allowedTopologies; remove them"
    elif is_too_large then too_large
    else null end;

# {source: VOLUME} for a clone, {source_problem: TEXT} if that is not possible, and otherwise {}.
def source_of($claims; $volumes):
    (.spec.dataSourceRef // .spec.dataSource) as $reference
    | $claims["\(.metadata.namespace)/\($reference.name)"] as $claim
    | $volumes[$claim.spec.volumeName // ""] as $volume
    | if $reference == null then {}
      elif $reference.kind != "PersistentVolumeClaim" or ($reference.apiGroup // "") != "" then
          {source_problem: "a \($reference.kind) is not supported as a data source; name a claim"}
      elif ($reference.namespace // .metadata.namespace) != .metadata.namespace then
          {source_problem: "the data source must be in the namespace of this claim"}
      elif $claim.status.phase != "Bound" or $volume.spec.claimRef.uid != $claim.metadata.uid then
          {source_problem: "the data source \($reference.name) is not a bound claim; waiting for it"}
      elif $claim.spec.storageClassName != .spec.storageClassName or ($volume | is_ours | not) then
          {source_problem: "the data source \($reference.name) was not provisioned for the same storage class"}
      elif (request | bytes) < ($volume.spec.capacity.storage | bytes) then
          {source_problem: "request at least \($volume.spec.capacity.storage), the size of the data source"}
      else {source: $volume.metadata.name} end;

def jobs_of_claim($classes; $claims; $volumes):
    $classes[.spec.storageClassName // ""] as $class
    | $volumes["pvc-\(.metadata.uid)"] as $created
    | $volumes[.spec.volumeName // ""] as $bound
    # Kubernetes sets this annotation when no existing volume fits, and a delayed binding is due.
    | if $created == null and $class.provisioner == driver and .spec.volumeName == null and (is_deleted | not)
          and .metadata.annotations["volume.kubernetes.io/storage-provisioner"] == driver then
          if claim_problem($class) then claim_job("refuse") + {problem: claim_problem($class)}
          else claim_job("provision") + {bytes: (request | bytes), manifest: new_volume($class)}
              + source_of($claims; $volumes) end
      elif has_finalizer then
          claim_job("finish") + {volume: "pvc-\(.metadata.uid)"}
          + if $created != null or .spec.volumeName == "pvc-\(.metadata.uid)" then {}
            elif is_deleted or .spec.volumeName != null then {manifest: new_volume($class)}
            else {manifest: new_volume($class), bytes: (request | bytes)} end # its class is gone, but it will bind
      elif .status.phase == "Bound" and ($bound | is_ours) and $bound.spec.claimRef.uid == .metadata.uid
          and (request | bytes) > (.status.capacity.storage // "0" | bytes) then
          if is_too_large then claim_job("refuse") + {problem: too_large}
          else ([request, $bound.spec.capacity.storage] | max_by(bytes)) as $size
              | claim_job("expand") + {size: $size, bytes: ($size | bytes)} end
      else empty end;

# $wanted has the names of volumes that a claim names, and the UIDs of claims that name none yet.
def jobs_of_volume($volumes; $wanted):
    .metadata.name as $name
    | (is_ours and .spec.persistentVolumeReclaimPolicy == "Delete") as $may_delete
    | if is_ours and (has_finalizer or is_deleted | not) then volume_job("protect")
      elif .status.phase == "Bound" then empty
      elif $may_delete and ($wanted[.spec.claimRef.uid // ""] | not) then
          if $wanted[$name] then empty
          elif is_deleted or (.status.phase == "Released" and .spec.claimRef.uid != null) then
              [$volumes[] | select(.metadata.name != $name)
                  | select("\(.spec.local.path // .spec.hostPath.path)/" | startswith(directory($name) + "/"))
                  | .metadata.name] as $others
              | if $others == [] then volume_job("delete")
                else volume_job("refuse")
                    + {problem: "the volume \($others[0]) uses the same directory; set this one's policy to Retain"}
                end
          else empty end
      elif is_deleted and has_finalizer then volume_job("keep")
      else empty end;

map(.items) as [$class_list, $claim_list, $volume_list]
| ($class_list | by(.metadata.name)) as $classes
| ($claim_list | by("\(.metadata.namespace)/\(.metadata.name)")) as $claims
| ($volume_list | by(.metadata.name)) as $volumes
| ($claim_list | by(.spec.volumeName // .metadata.uid)) as $wanted
# Deletions come first, because they free quotas and space.
| ($volume_list[] | jobs_of_volume($volumes; $wanted)),
  ($claim_list[] | jobs_of_claim($classes; $claims; $volumes))
