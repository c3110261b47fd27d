# The storage class toystore, and its provisioner. See containers.md in the manual.
#
# Every node with the label toystore/mounted=true must have the store mounted at /mnt/toy, with -o acl.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: toystore
provisioner: toystore/directory
reclaimPolicy: Delete
allowVolumeExpansion: true
---
apiVersion: v1
kind: Namespace
metadata:
  name: toystore
  labels:
    pod-security.kubernetes.io/enforce: privileged # for hostPath and hostNetwork
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: toystore-provision
  namespace: toystore
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: toystore-provision
rules:
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, patch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: toystore-provision
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: toystore-provision
subjects:
  - kind: ServiceAccount
    name: toystore-provision
    namespace: toystore
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: toystore-provision
  namespace: toystore
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app: toystore-provision
  template:
    metadata:
      labels:
        app: toystore-provision
    spec:
      serviceAccountName: toystore-provision
      # Quotas and snapshots are requested through the node's mount, which may listen on a loopback address.
      hostNetwork: true
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: toystore/mounted, operator: In, values: ["true"]}
      containers:
        - name: provision
          image: localhost/toystore:latest
          imagePullPolicy: IfNotPresent
          command: [toystore-provision, --secret-file, /etc/toystore/secret, --heartbeat, /tmp/heartbeat, /mnt/toy]
          # Fails if one step has hung for 5 minutes. An outage of the store or of the API server does not count.
          livenessProbe:
            exec:
              command: [sh, -c, "find /tmp/heartbeat -mmin -5 | grep -q ."]
            initialDelaySeconds: 30
            periodSeconds: 60
            timeoutSeconds: 30
          securityContext:
            # It copies and deletes the files of all users, and keeps their owners, modes and capabilities.
            runAsUser: 0
            runAsGroup: 0
            capabilities:
              drop: [ALL]
              add: [CHOWN, DAC_OVERRIDE, FOWNER, FSETID, MKNOD, SETFCAP]
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          volumeMounts:
            - {name: store, mountPath: /mnt/toy} # the same path as on the node
            - {name: secret, mountPath: /etc/toystore, readOnly: true}
            - {name: scratch, mountPath: /tmp}
            - {name: scratch, mountPath: /var/tmp} # for the temporary files of large commands, such as clones
      volumes:
        - name: store
          hostPath: {path: /mnt/toy, type: Directory}
        - name: secret
          secret: {secretName: toystore, defaultMode: 0400}
        - name: scratch
          emptyDir: {}
