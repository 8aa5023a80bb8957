# A cluster of three nodes and its backup. Create the Secret first: see docs/guides/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: raft
resources:
  - services.yaml
  - statefulset.yaml
  - disruption-budget.yaml
  - backup.yaml
images:
  # Build the image with deploy/Dockerfile, and name it here.
  - name: raft
    newName: localhost/raft
    newTag: 0.16.0
