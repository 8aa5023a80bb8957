# Gives each pod its name, such as raft-0.raft. The name `raft` resolves to all pods.
apiVersion: v1
kind: Service
metadata:
  name: raft
  labels:
    app.kubernetes.io/name: raft
spec:
  clusterIP: None
  # No node is ready until it can reach a quorum.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: raft
  ports:
    - name: https
      port: 7600
      targetPort: https
---
# For clients: routes only to nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: raft-client
  labels:
    app.kubernetes.io/name: raft
spec:
  selector:
    app.kubernetes.io/name: raft
  ports:
    - name: https
      port: 7600
      targetPort: https
