apiVersion: v1
kind: ServiceAccount
metadata:
  name: traces-clew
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
  name: traces-clew-ingester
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
      - traces-clew-ingester-a
      - traces-clew-ingester-b
      - traces-clew-ingester-c
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: traces-clew-ingester
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: traces-clew-ingester}
subjects:
  - {kind: ServiceAccount, name: traces-clew, namespace: "observability"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: observability-traces-clew-token-reviews
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects:
  - {kind: ServiceAccount, name: traces-clew, namespace: "observability"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: traces-clew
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
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      cluster_id: observability-traces
    target: distributor
  ingester.yaml: |
    data_dir: /var/lib/clew
    ingester:
      log:
        max_bytes: 36GiB
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    self_tracing:
      endpoint: traces-clew-distributor:4317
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
  frontend.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    ruler:
      external_url: https://clew.apps.example.com/api/traces/v1/{tenant}
    self_tracing:
      endpoint: traces-clew-distributor:4317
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
  querier.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    self_tracing:
      endpoint: traces-clew-distributor:4317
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
  compactor.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    self_tracing:
      endpoint: traces-clew-distributor:4317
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
  gateway.yaml: |
    data_dir: /var/lib/clew
    gateway:
      peers:
      - traces-clew-gateway-peers:8081
      rbac_file: /etc/clew/gateway/rbac.yaml
      tenants_file: /etc/clew/gateway/tenants.yaml
      tls:
        cert_file: /etc/clew/gateway-tls/tls.crt
        key_file: /etc/clew/gateway-tls/tls.key
      upstreams:
        jaeger: traces-clew-frontend:16686
        otlp_grpc: traces-clew-distributor:4317
        otlp_http: traces-clew-distributor:4318
        tempo: traces-clew-frontend:3200
    listen_host: 0.0.0.0
    multitenancy: true
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      cluster_id: observability-traces
    target: gateway
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-clew-distributor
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
        checksum/config: 40608ed7e3b78261d60c6d0aea9d097cd96d834487bae8c0e86d6da2d8d6f975
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: distributor
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
            - {name: metrics, containerPort: 3201, protocol: TCP}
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
            httpGet: {path: /ready, port: admin, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTP}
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
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: distributor.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-clew-frontend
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
        checksum/config: ee611fdadeec045a9a916c43ecbc5605c9c4c7389e11ebc9eca36dcd83627942
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: frontend
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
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
            - {name: metrics, containerPort: 3201, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: ui, containerPort: 16686, protocol: TCP}
            - {name: zipkin, containerPort: 9411, protocol: TCP}
            - {name: jaeger-query, containerPort: 16685, protocol: TCP}
            - {name: tempo-grpc, containerPort: 9095, protocol: TCP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTP}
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
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: frontend.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-clew-querier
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
        checksum/config: 74889783b564e1fa828bca92a495d70474e07de283f37df696355e12cc24327e
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: querier
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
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
            - {name: metrics, containerPort: 3201, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTP}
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
              memory: 2Gi
            requests:
              cpu: "2"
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
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: querier.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-clew-compactor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: compactor
spec:
  replicas: 6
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
        checksum/config: 9c0f7a6ee3f6fef911d042485845f357451b614c637852c96b930e945f5ae26b
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: compactor
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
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
            - {name: metrics, containerPort: 3201, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTP}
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
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: compactor.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: gateway
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: gateway
  template:
    metadata:
      annotations:
        checksum/config: 48d2e08c43fc62c5512d9d379408fb0e765511920e3fab1d8f8e0d24a975c5c7
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: gateway
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
              app.kubernetes.io/component: gateway
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: gateway
      containers:
        - name: clew
          image: clewtrace/clew:0.7.0-dev
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: admin, containerPort: 8081, protocol: TCP}
            - {name: metrics, containerPort: 3201, protocol: TCP}
            - {name: gateway, containerPort: 8080, protocol: TCP}
            - {name: gateway-grpc, containerPort: 8090, protocol: TCP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTP}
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
            - {name: gateway, mountPath: /etc/clew/gateway, readOnly: true}
            - {name: gateway-tls, mountPath: /etc/clew/gateway-tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: gateway.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: gateway
          secret: {secretName: "tenants"}
        - name: gateway-tls
          secret: {secretName: "traces-clew-gateway-tls"}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: traces-clew-distributor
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
  name: traces-clew-ingester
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
  name: traces-clew-frontend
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
  name: traces-clew-querier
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
  name: traces-clew-compactor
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
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: traces-clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: gateway
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: gateway
---
apiVersion: route.openshift.io/v1
kind: Route
metadata:
  name: traces-clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
  annotations:
    haproxy.router.openshift.io/timeout: 60s
spec:
  host: clew.apps.example.com
  to: {kind: Service, name: traces-clew-gateway, weight: 100}
  port: {targetPort: gateway}
  # The router trusts certificates from the service CA. Other certificates are presented to clients.
  tls:
    termination: reencrypt
    insecureEdgeTerminationPolicy: Redirect
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: traces-clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: In, values: [distributor, ingester, frontend, querier, compactor]}
    # Gateways and helm test.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
      ports: [{port: otlp-grpc}, {port: otlp-http}, {port: ui}, {port: admin}]
    - ports: [{port: metrics}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: traces-clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: gateway
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: gateway
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: gateway, protocol: TCP}
        - {port: gateway-grpc, protocol: TCP}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: traces-clew-rollout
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
  name: traces-clew-rollout
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: ["traces-clew-ingester-a","traces-clew-ingester-b","traces-clew-ingester-c"]}
  - {apiGroups: [apps], resources: [statefulsets/status], verbs: [patch], resourceNames: ["traces-clew-ingester-a","traces-clew-ingester-b","traces-clew-ingester-c"]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: ["traces-clew-ingester-a-0","traces-clew-ingester-a-1","traces-clew-ingester-a-2","traces-clew-ingester-b-0","traces-clew-ingester-b-1","traces-clew-ingester-b-2","traces-clew-ingester-c-0","traces-clew-ingester-c-1","traces-clew-ingester-c-2"]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: traces-clew-rollout
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: traces-clew-rollout}
subjects:
  - {kind: ServiceAccount, name: traces-clew-rollout, namespace: "observability"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traces-clew-rollout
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
      serviceAccountName: traces-clew-rollout
      enableServiceLinks: false
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
            - --checksum=e5b24fec2b87cebb
            - --listen=:8081
            - traces-clew-ingester-a
            - traces-clew-ingester-b
            - traces-clew-ingester-c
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
  name: traces-clew-distributor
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
    - {name: otlp-grpc, port: 4317, targetPort: otlp-grpc, protocol: TCP, appProtocol: kubernetes.io/h2c}
    - {name: otlp-http, port: 4318, targetPort: otlp-http, protocol: TCP}
    - {name: jaeger-http, port: 14268, targetPort: jaeger-http, protocol: TCP}
    - {name: jaeger-grpc, port: 14250, targetPort: jaeger-grpc, protocol: TCP, appProtocol: kubernetes.io/h2c}
    - {name: zipkin, port: 9411, targetPort: zipkin, protocol: TCP}
    - {name: sampling-http, port: 5778, targetPort: sampling-http, protocol: TCP}
    - {name: sampling-grpc, port: 5779, targetPort: sampling-grpc, protocol: TCP, appProtocol: kubernetes.io/h2c}
---
apiVersion: v1
kind: Service
metadata:
  name: traces-clew-frontend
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
    - {name: jaeger-query, port: 16685, targetPort: jaeger-query, protocol: TCP, appProtocol: kubernetes.io/h2c}
    - {name: tempo-grpc, port: 9095, targetPort: tempo-grpc, protocol: TCP, appProtocol: kubernetes.io/h2c}
---
apiVersion: v1
kind: Service
metadata:
  name: traces-clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: gateway
  annotations:
    example.com/name: clew
    service.beta.openshift.io/serving-cert-secret-name: traces-clew-gateway-tls
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/component: gateway
  ports:
    - {name: gateway, port: 8080, targetPort: gateway, protocol: TCP}
    - {name: gateway-grpc, port: 8090, targetPort: gateway-grpc, protocol: TCP}
---
# All pods, for metrics.
apiVersion: v1
kind: Service
metadata:
  name: traces-clew-members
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
    - {name: metrics, port: 3201, targetPort: metrics}
---
# Gateways discover each other here, so that only one of them renews each browser session.
apiVersion: v1
kind: Service
metadata:
  name: traces-clew-gateway-peers
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: gateway
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/component: gateway
  ports:
    - {name: admin, port: 8081, targetPort: admin}
---
# Members discover the ring here. They become ready only after joining it.
apiVersion: v1
kind: Service
metadata:
  name: traces-clew-ingester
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
  name: traces-clew-ingester-a
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "e5b24fec2b87cebb"
spec:
  replicas: 1
  serviceName: traces-clew-ingester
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
        checksum/config: d89aa3956c468d5a5e978253c1794a9f9ce5c3a2fe86ac12fe4a132f7615b929
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "a"
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1800
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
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
            - {name: metrics, containerPort: 3201, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTP}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=a, --stateful-set=traces-clew-ingester-a]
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
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: ingester.yaml, path: clew.yaml}]}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 60Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: traces-clew-ingester-b
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "e5b24fec2b87cebb"
spec:
  replicas: 1
  serviceName: traces-clew-ingester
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
        checksum/config: d89aa3956c468d5a5e978253c1794a9f9ce5c3a2fe86ac12fe4a132f7615b929
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "b"
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1800
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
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
            - {name: metrics, containerPort: 3201, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTP}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=b, --stateful-set=traces-clew-ingester-b]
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
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: ingester.yaml, path: clew.yaml}]}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 60Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: traces-clew-ingester-c
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "e5b24fec2b87cebb"
spec:
  replicas: 1
  serviceName: traces-clew-ingester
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
        checksum/config: d89aa3956c468d5a5e978253c1794a9f9ce5c3a2fe86ac12fe4a132f7615b929
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "c"
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1800
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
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
            - {name: metrics, containerPort: 3201, protocol: TCP}
            - {name: internal, containerPort: 9096, protocol: TCP}
            - {name: gossip, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
          livenessProbe:
            httpGet: {path: /metrics, port: admin, scheme: HTTP}
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 10
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=c, --stateful-set=traces-clew-ingester-c]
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
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: ingester.yaml, path: clew.yaml}]}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 60Gi}}
---
apiVersion: v1
kind: Pod
metadata:
  name: traces-clew-verify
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
    fsGroupChangePolicy: OnRootMismatch
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: verify
      image: clewtrace/clew:0.7.0-dev
      imagePullPolicy: IfNotPresent
      command: [clew, verify]
      args:
        - --otlp-url=traces-clew-distributor:4317
        - --url=http://traces-clew-frontend:3200
        - --wait=30s
        - --tenant=clew-verify
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
