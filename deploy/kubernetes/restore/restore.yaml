# The StatefulSet uses a claim of this name for raft-0. Keep it equal to volumeClaimTemplates.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-raft-0
  labels:
    app.kubernetes.io/name: raft
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 4Gi }
---
# Creates a cluster of one member, which the other pods join. One pod could not mount volumes in three zones.
apiVersion: batch/v1
kind: Job
metadata:
  name: raft-restore
  labels:
    app.kubernetes.io/name: raft-restore
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raft-restore
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: restore
          image: raft
          imagePullPolicy: IfNotPresent
          # For an earlier state, add --at TIME or --index INDEX.
          command: [raft, snapshot, restore, /backup/1, --output, /restored, --peers, '1=https://raft-0.raft:7600']
          env:
            - name: NODE_OPTIONS
              value: --max-old-space-size=1024
          resources:
            requests: { cpu: 250m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: backup
              mountPath: /backup
              readOnly: true
            # The command writes to node-1, and the node reads from data.
            - name: data
              mountPath: /restored/node-1
              subPath: data
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: backup
          persistentVolumeClaim:
            claimName: raft-backup
        - name: data
          persistentVolumeClaim:
            claimName: data-raft-0
        - name: tmp
          emptyDir: {}
