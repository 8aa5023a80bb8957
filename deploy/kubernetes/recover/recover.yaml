# Examines one node's claim. ./run sets the name, the claim and the arguments.
apiVersion: batch/v1
kind: Job
metadata:
  name: raft-recover
  labels:
    app.kubernetes.io/name: raft-recover
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raft-recover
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
        - name: recover
          image: raft
          imagePullPolicy: IfNotPresent
          command: [raft, recover]
          args: [plan, /var/lib/raft/data]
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
            - name: data
              mountPath: /var/lib/raft
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-raft-0
        - name: tmp
          emptyDir: {}
