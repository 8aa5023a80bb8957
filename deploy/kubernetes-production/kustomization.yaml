# The manifests of ../kubernetes, with a host for each node. See docs/guides/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../kubernetes
patches:
  - path: separate-hosts.yaml
