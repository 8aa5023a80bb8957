apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: raft
  annotations:
    # Keeps the rollout script from applying the plain manifests by default.
    raft-overlay: production
spec:
  template:
    spec:
      # A spread constraint is not enough: it allows two pods and one pod once only two hosts are left.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raft
