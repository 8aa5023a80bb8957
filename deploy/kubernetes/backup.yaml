apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: raft-backup
  labels:
    app.kubernetes.io/name: raft-backup
    # Lets a restore create this claim without starting any pod.
    app.kubernetes.io/component: backup-volume
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 20Gi }
---
# Saves each committed entry within a second.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: raft-backup
  labels:
    app.kubernetes.io/name: raft-backup
spec:
  replicas: 1
  # A backup that cannot reach the cluster exits sooner than this, so it never counts as available.
  minReadySeconds: 30
  # Only one process may write to the directory.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: raft-backup
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raft-backup
      annotations:
        # The autoscaler would otherwise never remove a host whose pods have an emptyDir.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: tmp
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The backup replays its last state before it exits.
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: backup
          image: raft
          imagePullPolicy: IfNotPresent
          # A restored cluster needs an empty directory, so the steps in docs/guides/containers.md move this one aside.
          command: [raft, backup, /backup/1, --keep, 7d, --max-outage, 5m]
          env:
            - name: RAFT_SERVER
              value: https://raft-0.raft:7600,https://raft-1.raft:7600,https://raft-2.raft:7600
            - name: RAFT_TLS
              value: /etc/raft/backup.pem
            - name: NODE_OPTIONS
              value: --max-old-space-size=1024
          resources:
            requests: { cpu: 100m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: backup
              mountPath: /backup
            - name: tls
              mountPath: /etc/raft
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: backup
          persistentVolumeClaim:
            claimName: raft-backup
        - name: tls
          secret:
            secretName: raft-tls
            defaultMode: 288 # 0440
            items:
              - { key: backup.pem, path: backup.pem }
        - name: tmp
          emptyDir: {}
