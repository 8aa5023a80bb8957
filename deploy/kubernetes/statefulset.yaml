apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: raft
  labels:
    app.kubernetes.io/name: raft
spec:
  # Remove members with `raft config remove` before you lower this.
  replicas: 3
  serviceName: raft
  # The default waits for the first pod to be ready, and that needs the second.
  podManagementPolicy: Parallel
  # A rollout ignores the disruption budget, and would delete a ready pod while another is down. A partition above
  # every ordinal prevents that and, unlike OnDelete, works with `kubectl rollout status`.
  # To apply a change to the template, run ./rollout: see docs/guides/upgrade.md.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: 1000
  selector:
    matchLabels:
      app.kubernetes.io/name: raft
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raft
      annotations:
        # The autoscaler would otherwise never remove a host whose pods have an emptyDir.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: tmp
    spec:
      automountServiceAccountToken: false
      # Kubernetes would add variables named after the services, such as RAFT_CLIENT_PORT.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # ScheduleAnyway lets a single-host test cluster start. ../kubernetes-production forbids sharing a host.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: raft
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: raft
      containers:
        - name: raft
          image: raft
          imagePullPolicy: IfNotPresent
          command: [raft, node, run]
          env:
            # Below the mount point, which can contain lost+found.
            - name: RAFT_NODE_DATA_DIR
              value: /var/lib/raft/data
            - name: RAFT_NODE_IDENTITY_FROM_HOSTNAME
              value: 'true'
            - name: RAFT_NODE_AUTO_JOIN
              value: 'true'
            # The initial members. Do not change this list when the number of replicas changes.
            - name: RAFT_NODE_PEERS
              value: 1=https://raft-0.raft:7600,2=https://raft-1.raft:7600,3=https://raft-2.raft:7600
            - name: RAFT_NODE_JOIN
              value: https://raft:7600
            - name: RAFT_NODE_LISTEN
              value: 0.0.0.0:7600
            - name: RAFT_NODE_ADVERTISE
              value: https://{hostname}.raft:7600
            - name: RAFT_NODE_TLS
              value: /etc/raft/node-{id}.pem
            # Cloud disks and shared CPUs can stall for longer than the default of 250 ms.
            - name: RAFT_NODE_ELECTION_TIMEOUT_MS
              value: '1000'
            # The store may use a quarter of the heap. Raise heap, memory and volume together, here and in backup.yaml.
            - name: NODE_OPTIONS
              value: --max-old-space-size=1024
            # For `kubectl exec raft-0 -- raft status` and other commands.
            - name: RAFT_SERVER
              value: https://raft-0.raft:7600,https://raft-1.raft:7600,https://raft-2.raft:7600
            - name: RAFT_TLS
              value: /etc/raft/admin.pem
          ports:
            - name: https
              containerPort: 7600
          # The kubelet has no client certificate. These two routes need none.
          startupProbe:
            httpGet: { path: /livez, port: https, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: https, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: https, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # No CPU limit: a throttled leader misses heartbeats.
          resources:
            requests: { cpu: 250m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/raft
            - name: tls
              mountPath: /etc/raft
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: tls
          secret:
            secretName: raft-tls
            defaultMode: 288 # 0440
        # The log commands stage their input here. With a sizeLimit, a large log would get the pod evicted, and with
        # `medium: Memory`, it would count toward the node's memory limit.
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 4Gi }
