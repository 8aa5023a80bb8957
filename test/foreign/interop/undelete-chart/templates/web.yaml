apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: {{ .Values.image }}
          env:
            - { name: MODE, value: live }
            {{- if .Values.debug }}
            - { name: DEBUG, value: "1" }
            {{- end }}
---
apiVersion: v1
kind: Secret
metadata: { name: password }
data:
  password: {{ b64enc "original" }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 1Gi } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: "web:reader" }
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
