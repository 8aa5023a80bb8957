# Restores the backup to a new volume for raft-0. Stop the cluster first: see docs/guides/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: raft
resources:
  - restore.yaml
images:
  # The same image as in ../kustomization.yaml.
  - name: raft
    newName: localhost/raft
    newTag: 0.16.0
