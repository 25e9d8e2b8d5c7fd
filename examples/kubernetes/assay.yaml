# Three members of Assay's server. Clients use the service `assay-client`, or the members assay-0.assay to assay-2.assay.
# The traffic is neither encrypted nor authenticated.
apiVersion: v1
kind: Service
metadata: {name: assay}
spec:
  clusterIP: None
  # A member is ready only with a quorum, for which it must find the others.
  publishNotReadyAddresses: true
  selector: {app: assay}
---
apiVersion: v1
kind: Service
metadata: {name: assay-client}
spec:
  selector: {app: assay}
  ports: [{port: 2379}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: assay}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: assay}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: assay}
spec:
  serviceName: assay
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: assay}
  template:
    metadata:
      labels: {app: assay}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1001, fsGroup: 1001}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: assay}
      containers:
        - name: assay
          # .docker/build-images makes it. Push it to your registry, and put that name here.
          image: assay-server:dev
          command:
            - /assay-server
            - --name=$(POD)
            - --data-dir=/data/assay
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD).assay:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD).assay:2380
            - --initial-cluster=assay-0=http://assay-0.assay:2380,assay-1=http://assay-1.assay:2380,assay-2=http://assay-2.assay:2380
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
          readinessProbe:
            httpGet: {path: /health, port: client}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 8Gi}}
