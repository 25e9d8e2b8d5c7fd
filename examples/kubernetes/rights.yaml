# The least rights for `assay run --statefulset`, in the namespace of the store.
apiVersion: v1
kind: ServiceAccount
metadata: {name: assay}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: assay}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [pods/ephemeralcontainers], verbs: [update]}
  - {apiGroups: [""], resources: [pods/exec], verbs: [create]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [events], verbs: [list]}
  # Only for --faults delete.
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: assay}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: assay}
subjects: [{kind: ServiceAccount, name: assay}]
