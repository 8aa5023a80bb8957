# A temporary pod for copying the backup off the cluster, because raft's image has no tar. See docs/guides/containers.md.
apiVersion: v1
kind: Pod
metadata:
  name: raft-backup-reader
spec:
  automountServiceAccountToken: false
  restartPolicy: Never
  # As process 1, sleep ignores SIGTERM.
  terminationGracePeriodSeconds: 1
  # Only one host at a time can mount the volume.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: raft-backup
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: reader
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
          readOnly: true
        - name: tmp
          mountPath: /tmp
  volumes:
    - name: backup
      persistentVolumeClaim:
        claimName: raft-backup
    - name: tmp
      emptyDir: {}
