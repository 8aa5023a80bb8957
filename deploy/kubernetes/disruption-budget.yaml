apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: raft
  labels:
    app.kubernetes.io/name: raft
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: raft
