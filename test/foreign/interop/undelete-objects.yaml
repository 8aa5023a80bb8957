# Objects that undelete.test.ts deletes and restores. Most values differ from the defaults, so that a dropped field shows.
apiVersion: v1
kind: ServiceAccount
metadata: {name: api, namespace: shop}
automountServiceAccountToken: false
imagePullSecrets: [{name: registry}]
---
apiVersion: v1
kind: Secret
metadata: {name: keys, namespace: shop}
type: example.com/keys
immutable: true
data: {binary: AP/+gAoNIg==, empty: ""}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  namespace: shop
  labels: {version: "1.10"}
  annotations: {example.com/note: "a: b # c"}
data:
  "on": "no"
  "y": "~"
  octal: "0755"
  grouped: "1_000"
  exponent: "1e3"
  time: "12:30:45"
  date: "2026-01-02"
  lines: "  indented\n\ttab \n---\n\n"
  # U+0085 is left out: server-side apply turns it into a space, however the file quotes it.
  unicode: "é 😀 \u2028 \e[0m"
binaryData: {logo: iVBORwD/}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api, namespace: shop, labels: {app: api}}
spec:
  replicas: 0
  minReadySeconds: 7
  selector: {matchLabels: {app: api}}
  strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}}
  template:
    metadata: {labels: {app: api}}
    spec:
      serviceAccountName: api
      terminationGracePeriodSeconds: 0
      securityContext: {runAsUser: 0, supplementalGroups: [4, 5]}
      tolerations: [{key: spot, operator: Exists, effect: NoExecute, tolerationSeconds: -1}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [a, b]}]}]
      containers:
        - name: api
          image: example.com/api:1.2
          args: [--port, "8080", ""]
          ports: [{name: http, containerPort: 8080}]
          env:
            - {name: DEBUG, value: "true"}
            - {name: KEY, valueFrom: {secretKeyRef: {name: keys, key: binary, optional: false}}}
          envFrom: [{configMapRef: {name: settings}}]
          resources: {requests: {cpu: 250m, memory: 64Mi}, limits: {cpu: "2"}}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 3}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: keys, mountPath: /keys, readOnly: true}]
      volumes:
        - {name: keys, secret: {secretName: keys, defaultMode: 256}}
        - {name: scratch, emptyDir: {}}
        - {name: data, persistentVolumeClaim: {claimName: data}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: example.com/db}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop}
spec:
  schedule: "*/5 * * * *"
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 0
      template: {spec: {restartPolicy: Never, containers: [{name: report, image: example.com/report}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: shop}
spec:
  completions: 2
  template: {spec: {restartPolicy: Never, containers: [{name: migrate, image: example.com/migrate}]}}
---
apiVersion: v1
kind: Service
metadata: {name: api, namespace: shop}
spec:
  type: NodePort
  clusterIP: 10.96.0.50
  selector: {app: api}
  ports: [{name: http, port: 80, targetPort: http, nodePort: 30080}]
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: shop}
spec: {clusterIP: None, selector: {app: db}, ports: [{port: 53, targetPort: 5353, protocol: UDP}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: api, namespace: shop}
spec:
  rules:
    - host: "*.example.com"
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: api, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: api, namespace: shop}
spec: {podSelector: {}, ingress: [{from: [{namespaceSelector: {}}], ports: [{port: 80}]}], egress: [{}]}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: api, namespace: shop}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: api}
  maxReplicas: 9
  metrics: [{type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 100Mi}}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], storageClassName: "", volumeName: disk, resources: {requests: {storage: 1Gi}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader, namespace: shop}
rules: [{apiGroups: [""], resources: [configmaps], resourceNames: [settings], verbs: ["*"]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects: [{kind: ServiceAccount, name: api, namespace: shop}]
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: blue, namespace: shop}
spec: {size: 3, extra: {ratio: 0.5, enabled: false, list: [1, "2", {}]}}
