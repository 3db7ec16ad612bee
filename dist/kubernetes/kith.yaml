# Three nodes, each with its own identity and volume:
#   kubectl create namespace kith
#   kubectl -n kith create secret generic kith --from-literal=secret="$(openssl rand -hex 32)"
#   kubectl -n kith apply -f dist/kubernetes/kith.yaml
#   kubectl -n kith exec kith-0 -- kith devices
#
# More nodes: kubectl -n kith scale statefulset kith --replicas=5. To connect external nodes, see the end of the file.
apiVersion: v1
kind: Service
metadata:
  name: kith
  labels: {app.kubernetes.io/name: kith}
spec:
  # Headless, with DNS names only: kith-0.kith, kith-1.kith, …
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kith}
  ports:
    - {name: mesh, port: 8100, targetPort: mesh, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kith
  labels: {app.kubernetes.io/name: kith}
spec:
  serviceName: kith
  replicas: 3
  podManagementPolicy: OrderedReady
  selector:
    matchLabels: {app.kubernetes.io/name: kith}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kith}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Only for a new volume: kith refuses a key that is readable by the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Spread across hosts if possible.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kith}
      containers:
        - name: kith
          image: kith:latest # yours, from your registry; built from dist/container/Containerfile
          imagePullPolicy: IfNotPresent
          env:
            - name: KITH__LABEL
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: KITH__NETWORK__SECRET
              valueFrom: {secretKeyRef: {name: kith, key: secret}}
            # One is enough; the second is a fallback.
            - name: KITH__NETWORK__CONTROLLER__TARGET__CONNECT
              value: '["kith-0.kith:8100", "kith-1.kith:8100"]'
            # A subdirectory, because the volume's root belongs to root.
            - name: KITH__STATE__DIR
              value: /var/lib/kith/node
            - name: KITH__LOG__FORMAT
              value: json
          ports:
            - {name: mesh, containerPort: 8100, protocol: TCP}
          # The control API listens on the loopback only, so the probe runs in the container.
          startupProbe:
            exec: {command: [/usr/bin/kith, status]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 60
          # Checks that it responds, not that it has joined (/readyz): a node that is waiting to join would block the
          # pods that start after it.
          readinessProbe:
            exec: {command: [/usr/bin/kith, status]}
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe:
            exec: {command: [/usr/bin/kith, status]}
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 3
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/kith}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 5Gi}}
---
# Allows only traffic between the nodes, and DNS queries.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kith
  labels: {app.kubernetes.io/name: kith}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: kith}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: kith}
      ports: [{port: mesh, protocol: TCP}]
  egress:
    - to:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: kith}
      ports: [{port: mesh, protocol: TCP}]
    # To any address: many clusters serve DNS from a cache on the host, which no selector matches.
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
---
# Evicts one node at a time when hosts are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kith
  labels: {app.kubernetes.io/name: kith}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kith}
# Nodes outside the cluster: one Service of type LoadBalancer for each pod (selector
# statefulset.kubernetes.io/pod-name: kith-0), its address in KITH__NETWORK__CONTROLLER__LISTEN__ADVERTISE of that pod,
# and "ipBlock" beside "podSelector" in the policy above.
