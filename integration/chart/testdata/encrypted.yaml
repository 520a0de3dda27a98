apiVersion: v1
kind: ServiceAccount
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
---
# A stopping ingester asks the Kubernetes API whether it will be restarted.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: traces-ingester
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get]
    resourceNames:
      - traces-ingester-a
      - traces-ingester-b
      - traces-ingester-c
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: traces-ingester
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: traces-ingester}
subjects:
  - {kind: ServiceAccount, name: traces, namespace: "observability"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
data:
  distributor.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    self_tracing:
      endpoint: traces-distributor:4317
    storage:
      cluster_id: observability-traces
    target: distributor
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  ingester.yaml: |
    data_dir: /var/lib/clew
    ingester:
      log:
        max_bytes: 8GiB
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    self_tracing:
      endpoint: traces-distributor:4317
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        access_key_id: ${S3_ACCESS_KEY_ID:-}
        bucket: ${S3_BUCKET}
        endpoint: ${S3_ENDPOINT:-}
        region: ${S3_REGION:-}
        secret_access_key: ${S3_ACCESS_KEY_SECRET:-}
    target: ingester
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  frontend.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    ruler:
      external_url: http://localhost:16686
    self_tracing:
      endpoint: traces-distributor:4317
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        access_key_id: ${S3_ACCESS_KEY_ID:-}
        bucket: ${S3_BUCKET}
        endpoint: ${S3_ENDPOINT:-}
        region: ${S3_REGION:-}
        secret_access_key: ${S3_ACCESS_KEY_SECRET:-}
    target: frontend
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  querier.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    self_tracing:
      endpoint: traces-distributor:4317
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        access_key_id: ${S3_ACCESS_KEY_ID:-}
        bucket: ${S3_BUCKET}
        endpoint: ${S3_ENDPOINT:-}
        region: ${S3_REGION:-}
        secret_access_key: ${S3_ACCESS_KEY_SECRET:-}
    target: querier
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  compactor.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    self_tracing:
      endpoint: traces-distributor:4317
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        access_key_id: ${S3_ACCESS_KEY_ID:-}
        bucket: ${S3_BUCKET}
        endpoint: ${S3_ENDPOINT:-}
        region: ${S3_REGION:-}
        secret_access_key: ${S3_ACCESS_KEY_SECRET:-}
    target: compactor
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-distributor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: distributor
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: distributor
  template:
    metadata:
      annotations:
        checksum/config: a738b9ff75d55b8fadaded8ceab2bae94920c1b4352ec817d6ea9364d93dc62e
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: distributor
    spec:
      serviceAccountName: traces
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: distributor
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: distributor
      containers:
        - name: clew
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "first"}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: otlp-grpc, containerPort: 4317, protocol: TCP}
            - {name: otlp-http, containerPort: 4318, protocol: TCP}
            - {name: jaeger-http, containerPort: 14268, protocol: TCP}
            - {name: jaeger-grpc, containerPort: 14250, protocol: TCP}
            - {name: zipkin, containerPort: 9411, protocol: TCP}
            - {name: sampling-http, containerPort: 5778, protocol: TCP}
            - {name: sampling-grpc, containerPort: 5779, protocol: TCP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              # Wait until clients have stopped sending requests to this pod.
              sleep: {seconds: 10}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: "1"
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces, items: [{key: distributor.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: tls
          secret: {secretName: "certificates"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-frontend
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: frontend
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: frontend
  template:
    metadata:
      annotations:
        checksum/config: fd2e8c11f18ae38e349295ab074381b2ad5e2f603e8e064c30bec6c2183f5924
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: frontend
    spec:
      serviceAccountName: traces
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: frontend
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: frontend
      containers:
        - name: clew
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "first"}}
            - name: S3_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_id, optional: true}}
            - name: S3_ACCESS_KEY_SECRET
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_secret, optional: true}}
            - name: S3_BUCKET
              valueFrom: {secretKeyRef: {name: "bucket", key: bucket, optional: false}}
            - name: S3_ENDPOINT
              valueFrom: {secretKeyRef: {name: "bucket", key: endpoint, optional: true}}
            - name: S3_REGION
              valueFrom: {secretKeyRef: {name: "bucket", key: region, optional: true}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: ui, containerPort: 16686, protocol: TCP}
            - {name: zipkin, containerPort: 9411, protocol: TCP}
            - {name: jaeger-query, containerPort: 16685, protocol: TCP}
            - {name: tempo-grpc, containerPort: 9095, protocol: TCP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              # Wait until clients have stopped sending requests to this pod.
              sleep: {seconds: 10}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: "1"
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces, items: [{key: frontend.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: tls
          secret: {secretName: "certificates"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-querier
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: querier
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: querier
  template:
    metadata:
      annotations:
        checksum/config: adec51fc34ad3d3b710f1f72925e63dbe70da9ce8f66d9966399e7d0a421bba6
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: querier
    spec:
      serviceAccountName: traces
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: querier
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: querier
      containers:
        - name: clew
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "first"}}
            - name: S3_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_id, optional: true}}
            - name: S3_ACCESS_KEY_SECRET
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_secret, optional: true}}
            - name: S3_BUCKET
              valueFrom: {secretKeyRef: {name: "bucket", key: bucket, optional: false}}
            - name: S3_ENDPOINT
              valueFrom: {secretKeyRef: {name: "bucket", key: endpoint, optional: true}}
            - name: S3_REGION
              valueFrom: {secretKeyRef: {name: "bucket", key: region, optional: true}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              # Wait until clients have stopped sending requests to this pod.
              sleep: {seconds: 10}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces, items: [{key: querier.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: tls
          secret: {secretName: "certificates"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-compactor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: compactor
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: compactor
  template:
    metadata:
      annotations:
        checksum/config: e17cd33cbfce65add06e29f39c64c3ecbedf12d1c7524c4418f48b40879f239e
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: compactor
    spec:
      serviceAccountName: traces
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: compactor
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: compactor
      containers:
        - name: clew
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "first"}}
            - name: S3_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_id, optional: true}}
            - name: S3_ACCESS_KEY_SECRET
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_secret, optional: true}}
            - name: S3_BUCKET
              valueFrom: {secretKeyRef: {name: "bucket", key: bucket, optional: false}}
            - name: S3_ENDPOINT
              valueFrom: {secretKeyRef: {name: "bucket", key: endpoint, optional: true}}
            - name: S3_REGION
              valueFrom: {secretKeyRef: {name: "bucket", key: region, optional: true}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              # Wait until clients have stopped sending requests to this pod.
              sleep: {seconds: 10}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces, items: [{key: compactor.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: tls
          secret: {secretName: "certificates"}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: traces-distributor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: distributor
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: distributor
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: traces-ingester
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: ingester
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: traces-frontend
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: frontend
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: frontend
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: traces-querier
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: querier
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: querier
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: traces-compactor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: compactor
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: compactor
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: members
  endpoints:
    - port: admin
      interval: 30s
      scheme: https
      tlsConfig:
        ca: {secret: {name: "certificates", key: ca.crt}}
        serverName: traces-frontend
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: traces-rollout
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: traces-rollout
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: ["traces-ingester-a","traces-ingester-b","traces-ingester-c"]}
  - {apiGroups: [apps], resources: [statefulsets/status], verbs: [patch], resourceNames: ["traces-ingester-a","traces-ingester-b","traces-ingester-c"]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: ["traces-ingester-a-0","traces-ingester-a-1","traces-ingester-a-2","traces-ingester-b-0","traces-ingester-b-1","traces-ingester-b-2","traces-ingester-c-0","traces-ingester-c-1","traces-ingester-c-2"]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: traces-rollout
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: traces-rollout}
subjects:
  - {kind: ServiceAccount, name: traces-rollout, namespace: "observability"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-rollout
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: rollout
spec:
  replicas: 1
  # The new controller is ready when the rollout is complete. The old one must not count as available meanwhile.
  strategy: {type: Recreate}
  progressDeadlineSeconds: 7200
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: rollout
  template:
    metadata:
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: rollout
    spec:
      serviceAccountName: traces-rollout
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: rollout
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew, rollout]
          args:
            - --namespace=observability
            - --selector=app.kubernetes.io/name=clew,app.kubernetes.io/instance=traces,app.kubernetes.io/component=ingester
            - --checksum=a111f4e1e4af2aa7
            - --listen=:8081
            - traces-ingester-a
            - traces-ingester-b
            - traces-ingester-c
          ports:
            - {name: ready, containerPort: 8081, protocol: TCP}
          readinessProbe:
            httpGet: {path: /ready, port: ready}
            periodSeconds: 2
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
---
apiVersion: v1
kind: Service
metadata:
  name: traces-distributor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: distributor
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/component: distributor
  ports:
    - {name: otlp-grpc, port: 4317, targetPort: otlp-grpc, protocol: TCP}
    - {name: otlp-http, port: 4318, targetPort: otlp-http, protocol: TCP}
    - {name: jaeger-http, port: 14268, targetPort: jaeger-http, protocol: TCP}
    - {name: jaeger-grpc, port: 14250, targetPort: jaeger-grpc, protocol: TCP}
    - {name: zipkin, port: 9411, targetPort: zipkin, protocol: TCP}
    - {name: sampling-http, port: 5778, targetPort: sampling-http, protocol: TCP}
    - {name: sampling-grpc, port: 5779, targetPort: sampling-grpc, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: traces-frontend
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: frontend
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/component: frontend
  ports:
    - {name: tempo, port: 3200, targetPort: admin}
    - {name: ui, port: 16686, targetPort: ui, protocol: TCP}
    - {name: zipkin, port: 9411, targetPort: zipkin, protocol: TCP}
    - {name: jaeger-query, port: 16685, targetPort: jaeger-query, protocol: TCP}
    - {name: tempo-grpc, port: 9095, targetPort: tempo-grpc, protocol: TCP}
---
# All pods, for metrics.
apiVersion: v1
kind: Service
metadata:
  name: traces-members
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
  ports:
    - {name: admin, port: 3200, targetPort: admin}
---
# Members discover the ring here. They become ready only after joining it.
apiVersion: v1
kind: Service
metadata:
  name: traces-ingester
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/component: ingester
  ports:
    - {name: gossip, port: 7946, targetPort: gossip}
    - {name: gossip-udp, port: 7946, targetPort: gossip-udp, protocol: UDP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: traces-ingester-a
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "a111f4e1e4af2aa7"
spec:
  replicas: 1
  serviceName: traces-ingester
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  # Kubernetes updates no pod below the partition. The rollout controller does, one zone at a time.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 10000}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: ingester
      clew.zone: "a"
  template:
    metadata:
      annotations:
        checksum/config: 7d18aa6c329c092dae54ad662c830c893fcd2037b5c6908cd95f43ae7f5a5437
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "a"
    spec:
      serviceAccountName: traces
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1800
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: ingester
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: ingester
      containers:
        - name: clew
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - --set=ring.zone=a
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-ingester-a traces-ingester-b traces-ingester-c
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "first"}}
            - name: S3_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_id, optional: true}}
            - name: S3_ACCESS_KEY_SECRET
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_secret, optional: true}}
            - name: S3_BUCKET
              valueFrom: {secretKeyRef: {name: "bucket", key: bucket, optional: false}}
            - name: S3_ENDPOINT
              valueFrom: {secretKeyRef: {name: "bucket", key: endpoint, optional: true}}
            - name: S3_REGION
              valueFrom: {secretKeyRef: {name: "bucket", key: region, optional: true}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=a, --stateful-set=traces-ingester-a]
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces, items: [{key: ingester.yaml, path: clew.yaml}]}
        - name: tls
          secret: {secretName: "certificates"}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: traces-ingester-b
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "a111f4e1e4af2aa7"
spec:
  replicas: 1
  serviceName: traces-ingester
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  # Kubernetes updates no pod below the partition. The rollout controller does, one zone at a time.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 10000}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: ingester
      clew.zone: "b"
  template:
    metadata:
      annotations:
        checksum/config: 7d18aa6c329c092dae54ad662c830c893fcd2037b5c6908cd95f43ae7f5a5437
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "b"
    spec:
      serviceAccountName: traces
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1800
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: ingester
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: ingester
      containers:
        - name: clew
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - --set=ring.zone=b
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-ingester-a traces-ingester-b traces-ingester-c
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "first"}}
            - name: S3_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_id, optional: true}}
            - name: S3_ACCESS_KEY_SECRET
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_secret, optional: true}}
            - name: S3_BUCKET
              valueFrom: {secretKeyRef: {name: "bucket", key: bucket, optional: false}}
            - name: S3_ENDPOINT
              valueFrom: {secretKeyRef: {name: "bucket", key: endpoint, optional: true}}
            - name: S3_REGION
              valueFrom: {secretKeyRef: {name: "bucket", key: region, optional: true}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=b, --stateful-set=traces-ingester-b]
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces, items: [{key: ingester.yaml, path: clew.yaml}]}
        - name: tls
          secret: {secretName: "certificates"}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: traces-ingester-c
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "a111f4e1e4af2aa7"
spec:
  replicas: 1
  serviceName: traces-ingester
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  # Kubernetes updates no pod below the partition. The rollout controller does, one zone at a time.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 10000}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: ingester
      clew.zone: "c"
  template:
    metadata:
      annotations:
        checksum/config: 7d18aa6c329c092dae54ad662c830c893fcd2037b5c6908cd95f43ae7f5a5437
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "c"
    spec:
      serviceAccountName: traces
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1800
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: ingester
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: ingester
      containers:
        - name: clew
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - --set=ring.zone=c
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-ingester-a traces-ingester-b traces-ingester-c
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "first"}}
            - name: S3_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_id, optional: true}}
            - name: S3_ACCESS_KEY_SECRET
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_secret, optional: true}}
            - name: S3_BUCKET
              valueFrom: {secretKeyRef: {name: "bucket", key: bucket, optional: false}}
            - name: S3_ENDPOINT
              valueFrom: {secretKeyRef: {name: "bucket", key: endpoint, optional: true}}
            - name: S3_REGION
              valueFrom: {secretKeyRef: {name: "bucket", key: region, optional: true}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=c, --stateful-set=traces-ingester-c]
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces, items: [{key: ingester.yaml, path: clew.yaml}]}
        - name: tls
          secret: {secretName: "certificates"}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
---
apiVersion: v1
kind: Pod
metadata:
  name: traces-verify
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext:
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: verify
      image: clewtrace/clew:0.7.0-dev
      imagePullPolicy: IfNotPresent
      command: [clew, verify]
      args:
        - --otlp-url=traces-distributor:4317
        - --url=https://traces-frontend:3200
        - --wait=30s
        - --ca=/etc/clew/tls/ca.crt
        - --cert=/etc/clew/tls/tls.crt
        - --key=/etc/clew/tls/tls.key
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
      volumeMounts:
        - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
  volumes:
    - name: tls
      secret: {secretName: "certificates"}
