# A temporary pod for moving the backup aside or unpacking a copy. Stop the backup first: see docs/guides/containers.md.
apiVersion: v1
kind: Pod
metadata:
  name: raft-backup-writer
spec:
  automountServiceAccountToken: false
  restartPolicy: Never
  # As process 1, sleep ignores SIGTERM.
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    # A new volume belongs to root.
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: writer
      image: docker.io/library/busybox:stable
      command: [sleep, '86400']
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: backup
          mountPath: /backup
        - name: tmp
          mountPath: /tmp
  volumes:
    - name: backup
      persistentVolumeClaim:
        claimName: raft-backup
    - name: tmp
      emptyDir: {}
