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
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: traces-clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
spec:
  secretName: "traces-clew-gateway-tls"
  issuerRef:
    kind: ClusterIssuer
    name: letsencrypt
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth]
  dnsNames:
    - clew.example.com
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: traces-clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
spec:
  secretName: "traces-clew-tls"
  issuerRef:
    name: clew-internal
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - traces-clew-distributor
    - traces-clew-distributor.observability
    - traces-clew-distributor.observability.svc
    - traces-clew-frontend
    - traces-clew-frontend.observability
    - traces-clew-frontend.observability.svc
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
    compactor:
      retention_rules_file: /etc/clew/config/retention.yaml
    data_dir: /var/lib/clew
    limits:
      file: /etc/clew/config/limits.yaml
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    ruler:
      tenant_names:
        single-tenant: shop
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      cluster_id: observability-traces
    target: distributor
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  ingester.yaml: |
    compactor:
      retention_rules_file: /etc/clew/config/retention.yaml
    data_dir: /var/lib/clew
    ingester:
      log:
        max_bytes: 8GiB
    limits:
      file: /etc/clew/config/limits.yaml
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    ruler:
      tenant_names:
        single-tenant: shop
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
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  frontend.yaml: |
    compactor:
      retention_rules_file: /etc/clew/config/retention.yaml
    data_dir: /var/lib/clew
    limits:
      file: /etc/clew/config/limits.yaml
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    ruler:
      external_url: https://clew.example.com/api/traces/v1/{tenant}
      path: /etc/clew/rules
      tenant_names:
        single-tenant: shop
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
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  querier.yaml: |
    compactor:
      retention_rules_file: /etc/clew/config/retention.yaml
    data_dir: /var/lib/clew
    limits:
      file: /etc/clew/config/limits.yaml
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    ruler:
      tenant_names:
        single-tenant: shop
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
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  compactor.yaml: |
    compactor:
      retention_rules_file: /etc/clew/config/retention.yaml
    data_dir: /var/lib/clew
    limits:
      file: /etc/clew/config/limits.yaml
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      keys:
      - ${RING_KEY}
      name: ${POD_NAME}
    ruler:
      tenant_names:
        single-tenant: shop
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
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  gateway.yaml: |
    compactor:
      retention_rules_file: /etc/clew/config/retention.yaml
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
    limits:
      file: /etc/clew/config/limits.yaml
    listen_host: 0.0.0.0
    multitenancy: true
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      cluster_id: observability-traces
    target: gateway
    tls:
      ca_file: /etc/clew/tls/ca.crt
      cert_file: /etc/clew/tls/tls.crt
      key_file: /etc/clew/tls/tls.key
  limits.yaml: |
    shop:
      ingest:
        rate_bytes: 30MB
      metrics:
        attributes:
        - span.http.route
      query:
        concurrency: 4
  retention.yaml: |
    tenants:
      shop:
      - query: '{ status = error }'
        retention: 90d
      - query: '{}'
        retention: 30d
        share: 5%
---
apiVersion: v1
kind: Secret
metadata:
  name: traces-clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
stringData:
  tenants.yaml: |
    tenants:
    - id: single-tenant
      name: shop
      tokens:
      - sha256: 5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
        subject: collector
  rbac.yaml: |
    roleBindings:
    - name: collectors
      roles:
      - shop
      subjects:
      - kind: user
        name: collector
    roles:
    - name: shop
      permissions:
      - read
      - write
      resources:
      - traces
      tenants:
      - shop
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: traces-clew-rules
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
data:
  shop.yaml: |-
    objectives:
    - faster_than: 300ms
      service: checkout
      target: 99.9%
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
        checksum/config: 4be17da3a0933e3d4a567ab381c69640fd6a244744d4ccca8aed06f7d6c0d649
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "key"}}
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
          configMap: {name: traces-clew, items: [{key: distributor.yaml, path: clew.yaml}, {key: limits.yaml, path: limits.yaml}, {key: retention.yaml, path: retention.yaml}]}
        - name: data
          emptyDir: {}
        - name: tls
          secret: {secretName: "traces-clew-tls"}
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
        checksum/config: 505bea922e5b3a3f5b67dcad757eb4044dccbd2ea7f9cf0668a3b6a3769e6de1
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "key"}}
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
            - {name: rules, mountPath: /etc/clew/rules, readOnly: true}
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: frontend.yaml, path: clew.yaml}, {key: limits.yaml, path: limits.yaml}, {key: retention.yaml, path: retention.yaml}]}
        - name: data
          emptyDir: {}
        - name: rules
          configMap:
            name: traces-clew-rules
            items:
              - {key: shop.yaml, path: shop/rules.yaml}
        - name: tls
          secret: {secretName: "traces-clew-tls"}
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
        checksum/config: 5b082b49a393ccea1f39be105f9a99c04e30b4110687d61c474179378ccfef43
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "key"}}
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
          configMap: {name: traces-clew, items: [{key: querier.yaml, path: clew.yaml}, {key: limits.yaml, path: limits.yaml}, {key: retention.yaml, path: retention.yaml}]}
        - name: data
          emptyDir: {}
        - name: tls
          secret: {secretName: "traces-clew-tls"}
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
        checksum/config: 4a46fb3738d9e83c25e3a843916554590cbf030a415bb001c50e266d3341c146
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "key"}}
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
          configMap: {name: traces-clew, items: [{key: compactor.yaml, path: clew.yaml}, {key: limits.yaml, path: limits.yaml}, {key: retention.yaml, path: retention.yaml}]}
        - name: data
          emptyDir: {}
        - name: tls
          secret: {secretName: "traces-clew-tls"}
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
        checksum/config: 70e26a19e1e6f76789d922fbf923c3e6ba3266cd7b1c664caca3f61773f178a2
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: gateway
    spec:
      serviceAccountName: traces-clew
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
              cpu: 500m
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
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: gateway.yaml, path: clew.yaml}, {key: limits.yaml, path: limits.yaml}, {key: retention.yaml, path: retention.yaml}]}
        - name: data
          emptyDir: {}
        - name: gateway
          secret: {secretName: "traces-clew-gateway"}
        - name: gateway-tls
          secret: {secretName: "traces-clew-gateway-tls"}
        - name: tls
          secret: {secretName: "traces-clew-tls"}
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
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: traces-clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
spec:
  ingressClassName: "nginx"
  tls:
    - {secretName: "clew-example-com", hosts: [clew.example.com]}
  rules:
    - host: clew.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: traces-clew-gateway, port: {name: gateway}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: traces-clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
  annotations:
    example.com/team: observability
spec:
  parentRefs:
    - group: gateway.networking.k8s.io
      kind: Gateway
      name: public
      namespace: gateways
  hostnames:
    - clew.example.com
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      backendRefs:
        - {group: "", kind: Service, name: traces-clew-gateway, port: 8080, weight: 1}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: traces-clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
spec:
  targetRefs:
    - {group: "", kind: Service, name: traces-clew-gateway, sectionName: gateway}
  validation:
    # A DNS name in the certificate.
    hostname: clew.example.com
    wellKnownCACertificates: System
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: traces-clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: members
  endpoints:
    - port: metrics
      interval: 30s
      scheme: https
      tlsConfig:
        ca: {secret: {name: "traces-clew-tls", key: ca.crt}}
        serverName: traces-clew-frontend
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
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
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
      from:
        - namespaceSelector: {}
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
            - --checksum=a1461d3e6d63e704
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
    - {name: jaeger-query, port: 16685, targetPort: jaeger-query, protocol: TCP}
    - {name: tempo-grpc, port: 9095, targetPort: tempo-grpc, protocol: TCP}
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
spec:
  type: LoadBalancer
  loadBalancerClass: internal
  loadBalancerSourceRanges:
    - 10.0.0.0/8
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
    clew.rollout/checksum: "a1461d3e6d63e704"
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
        checksum/config: 5ad3fb052342ce8d60bcce64d0aa127c4330e3649c1d6afafa81430b49099b08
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "key"}}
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
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: ingester.yaml, path: clew.yaml}, {key: limits.yaml, path: limits.yaml}, {key: retention.yaml, path: retention.yaml}]}
        - name: tls
          secret: {secretName: "traces-clew-tls"}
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
  name: traces-clew-ingester-b
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "a1461d3e6d63e704"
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
        checksum/config: 5ad3fb052342ce8d60bcce64d0aa127c4330e3649c1d6afafa81430b49099b08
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "key"}}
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
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: ingester.yaml, path: clew.yaml}, {key: limits.yaml, path: limits.yaml}, {key: retention.yaml, path: retention.yaml}]}
        - name: tls
          secret: {secretName: "traces-clew-tls"}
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
  name: traces-clew-ingester-c
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "a1461d3e6d63e704"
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
        checksum/config: 5ad3fb052342ce8d60bcce64d0aa127c4330e3649c1d6afafa81430b49099b08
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
            - --set=ports.metrics=3201
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
            - name: RING_KEY
              valueFrom: {secretKeyRef: {name: "gossip", key: "key"}}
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
            - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: ingester.yaml, path: clew.yaml}, {key: limits.yaml, path: limits.yaml}, {key: retention.yaml, path: retention.yaml}]}
        - name: tls
          secret: {secretName: "traces-clew-tls"}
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
        - --otlp-url=traces-clew-distributor:4317
        - --url=https://traces-clew-frontend:3200
        - --wait=30s
        - --tenant=clew-verify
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
      secret: {secretName: "traces-clew-tls"}
