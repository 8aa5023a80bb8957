apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: raft
  labels:
    app.kubernetes.io/name: raft
spec:
  # This counts ready pods. A permanent learner is ready, although it does not vote.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: raft
