apiVersion: v1
kind: ServiceAccount
metadata:
  name: clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
  annotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/clew
---
# A stopping ingester asks the Kubernetes API whether it will be restarted.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: clew-ingester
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
      - clew-ingester-a
      - clew-ingester-b
      - clew-ingester-eu-central-1c-with-a-name-tha-0093d469
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: clew-ingester
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: clew-ingester}
subjects:
  - {kind: ServiceAccount, name: clew, namespace: "observability"}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: clew-distributor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: distributor
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: clew-distributor}
  minReplicas: 6
  maxReplicas: 30
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
  metrics:
    - resource:
        name: memory
        target:
          averageUtilization: 80
          type: Utilization
      type: Resource
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: clew-frontend
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: frontend
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: clew-frontend}
  minReplicas: 2
  maxReplicas: 10
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: clew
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
      - clew-ingester:7946
      name: ${POD_NAME}
    self_tracing:
      endpoint: clew-distributor:4317
    storage:
      cluster_id: production
    target: distributor
  ingester.yaml: |
    data_dir: /var/lib/clew
    ingester:
      log:
        max_bytes: 115GiB
      max_live_bytes: 2GiB
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - clew-ingester:7946
      name: ${POD_NAME}
    self_tracing:
      endpoint: clew-distributor:4317
    storage:
      backend: s3
      cluster_id: production
      prefix: clew
      s3:
        bucket: traces
        ca_file: /etc/clew/s3-ca/ca.crt
        endpoint: https://s3.eu-central-1.amazonaws.com
        region: eu-central-1
    target: ingester
  frontend.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - clew-ingester:7946
      name: ${POD_NAME}
    ruler:
      external_url: http://localhost:8080/api/traces/v1/{tenant}
    self_tracing:
      endpoint: clew-distributor:4317
    storage:
      backend: s3
      cluster_id: production
      prefix: clew
      s3:
        bucket: traces
        ca_file: /etc/clew/s3-ca/ca.crt
        endpoint: https://s3.eu-central-1.amazonaws.com
        region: eu-central-1
    target: frontend
  querier.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: true
    querier:
      counts_cache_bytes: 1GiB
      max_memory_bytes: 2GiB
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - clew-ingester:7946
      name: ${POD_NAME}
    self_tracing:
      endpoint: clew-distributor:4317
    storage:
      backend: s3
      cache_bytes: 2GiB
      cluster_id: production
      prefix: clew
      s3:
        bucket: traces
        ca_file: /etc/clew/s3-ca/ca.crt
        endpoint: https://s3.eu-central-1.amazonaws.com
        region: eu-central-1
    target: querier
  compactor.yaml: |
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: true
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - clew-ingester:7946
      name: ${POD_NAME}
    self_tracing:
      endpoint: clew-distributor:4317
    storage:
      backend: s3
      cluster_id: production
      prefix: clew
      s3:
        bucket: traces
        ca_file: /etc/clew/s3-ca/ca.crt
        endpoint: https://s3.eu-central-1.amazonaws.com
        region: eu-central-1
    target: compactor
  gateway.yaml: |
    data_dir: /var/lib/clew
    gateway:
      peers:
      - clew-gateway-peers:8081
      rbac_file: /etc/clew/gateway/rbac.yaml
      tenants_file: /etc/clew/gateway/tenants.yaml
      upstreams:
        jaeger: clew-frontend:16686
        otlp_grpc: clew-distributor:4317
        otlp_http: clew-distributor:4318
        tempo: clew-frontend:3200
    listen_host: 0.0.0.0
    multitenancy: true
    self_tracing:
      endpoint: clew-distributor:4317
    storage:
      cluster_id: production
    target: gateway
---
apiVersion: v1
kind: Secret
metadata:
  name: clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
stringData:
  tenants.yaml: |
    tenants:
    - mTLS:
        caPath: /etc/clew/clients/ca.crt
      name: shop
  rbac.yaml: |
    roleBindings: []
    roles: []
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: clew-distributor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: distributor
  annotations:
    clew.autoscaling/replicas-kept: ""
spec:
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
        checksum/config: 3d44ba845d9373ba22e5f780311110145e73f905b9dc9f2400be38ea64848eeb
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: distributor
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "observability"
      nodeSelector:
        kubernetes.io/arch: arm64
      tolerations:
        - key: dedicated
          operator: Exists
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
          image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - "--set=log_level=debug"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: environment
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
              memory: 1Gi
            requests:
              cpu: "2"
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
            - mountPath: /tmp
              name: scratch
            - mountPath: /etc/clew/clients
              name: clients
      volumes:
        - name: config
          configMap: {name: clew, items: [{key: distributor.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - emptyDir: {}
          name: scratch
        - name: clients
          secret:
            secretName: authorities
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: clew-frontend
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: frontend
  annotations:
    clew.autoscaling/replicas-kept: ""
spec:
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
        checksum/config: 4e4b5d2031ca6b78f208f88823e60aea84e5fe3f1494d7684c16bdb818a6ef88
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: frontend
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "observability"
      nodeSelector:
        kubernetes.io/arch: arm64
      tolerations:
        - key: dedicated
          operator: Exists
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/component: frontend
            topologyKey: kubernetes.io/hostname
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
          image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - "--set=log_level=debug"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: AWS_WEB_IDENTITY_TOKEN_FILE
              value: /var/run/secrets/clew/identity/token
            - name: AWS_ROLE_ARN
              value: arn:aws:iam::123456789012:role/clew
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: environment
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
            - {name: s3-ca, mountPath: /etc/clew/s3-ca, readOnly: true}
            - {name: identity, mountPath: /var/run/secrets/clew/identity, readOnly: true}
            - mountPath: /tmp
              name: scratch
            - mountPath: /etc/clew/clients
              name: clients
      volumes:
        - name: config
          configMap: {name: clew, items: [{key: frontend.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: s3-ca
          configMap: {name: "authorities"}
        - name: identity
          projected: {sources: [{serviceAccountToken: {path: token, audience: sts.amazonaws.com}}]}
        - emptyDir: {}
          name: scratch
        - name: clients
          secret:
            secretName: authorities
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: clew-querier
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: querier
spec:
  replicas: 8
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
        checksum/config: 7a9fd9bb9c0447dd114665c1d734ded6149c44e77a602ba75ba16b8ec32e1350
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: querier
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "observability"
      nodeSelector:
        kubernetes.io/arch: arm64
      tolerations:
        - key: dedicated
          operator: Exists
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: querier
          maxSkew: 2
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
      initContainers:
        - image: busybox
          name: first
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
      containers:
        - name: clew
          image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - "--set=log_level=debug"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: AWS_WEB_IDENTITY_TOKEN_FILE
              value: /var/run/secrets/clew/identity/token
            - name: AWS_ROLE_ARN
              value: arn:aws:iam::123456789012:role/clew
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: environment
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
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
              memory: 8Gi
            requests:
              cpu: "4"
              memory: 8Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: s3-ca, mountPath: /etc/clew/s3-ca, readOnly: true}
            - {name: identity, mountPath: /var/run/secrets/clew/identity, readOnly: true}
            - mountPath: /tmp
              name: scratch
            - mountPath: /etc/clew/clients
              name: clients
        - image: busybox
          name: beside
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
      volumes:
        - name: config
          configMap: {name: clew, items: [{key: querier.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: s3-ca
          configMap: {name: "authorities"}
        - name: identity
          projected: {sources: [{serviceAccountToken: {path: token, audience: sts.amazonaws.com}}]}
        - emptyDir: {}
          name: scratch
        - name: clients
          secret:
            secretName: authorities
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: clew-compactor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: compactor
spec:
  replicas: 46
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
        checksum/config: d42eb4c23432340aa24011fa17494b5dcd220e74332298c0307ee45ad5eb5a7d
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: compactor
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "observability"
      nodeSelector:
        kubernetes.io/arch: arm64
      tolerations:
        - key: dedicated
          operator: Exists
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
          image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - "--set=log_level=debug"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: AWS_WEB_IDENTITY_TOKEN_FILE
              value: /var/run/secrets/clew/identity/token
            - name: AWS_ROLE_ARN
              value: arn:aws:iam::123456789012:role/clew
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: environment
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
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
            - {name: s3-ca, mountPath: /etc/clew/s3-ca, readOnly: true}
            - {name: identity, mountPath: /var/run/secrets/clew/identity, readOnly: true}
            - mountPath: /tmp
              name: scratch
            - mountPath: /etc/clew/clients
              name: clients
      volumes:
        - name: config
          configMap: {name: clew, items: [{key: compactor.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: s3-ca
          configMap: {name: "authorities"}
        - name: identity
          projected: {sources: [{serviceAccountToken: {path: token, audience: sts.amazonaws.com}}]}
        - emptyDir: {}
          name: scratch
        - name: clients
          secret:
            secretName: authorities
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: gateway
spec:
  replicas: 3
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
        checksum/config: 2f80fca99104a610be4a0e75b418bd66b208f9a28fb8ad6426fd916b42493014
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: gateway
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      terminationGracePeriodSeconds: 60
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "observability"
      nodeSelector:
        kubernetes.io/arch: arm64
      tolerations:
        - key: dedicated
          operator: Exists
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
          image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - "--set=log_level=debug"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: environment
          ports:
            - {name: admin, containerPort: 8081, protocol: TCP}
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
              memory: 1Gi
            requests:
              cpu: "2"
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
            - {name: gateway, mountPath: /etc/clew/gateway, readOnly: true}
            - mountPath: /tmp
              name: scratch
            - mountPath: /etc/clew/clients
              name: clients
      volumes:
        - name: config
          configMap: {name: clew, items: [{key: gateway.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: gateway
          secret: {secretName: "clew-gateway"}
        - emptyDir: {}
          name: scratch
        - name: clients
          secret:
            secretName: authorities
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: clew-distributor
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
  name: clew-ingester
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
  name: clew-frontend
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: frontend
spec:
  minAvailable: 1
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
  name: clew-querier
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
  name: clew-compactor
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
  name: clew-gateway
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
apiVersion: v1
data:
  AWS_REGION: eu-central-1
kind: ConfigMap
metadata:
  name: environment
---
apiVersion: v1
kind: ConfigMap
metadata: {name: "traces-note"}
data: {cluster: "production"}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: clew-rollout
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
  name: clew-rollout
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: ["clew-ingester-a","clew-ingester-b","clew-ingester-eu-central-1c-with-a-name-tha-0093d469"]}
  - {apiGroups: [apps], resources: [statefulsets/status], verbs: [patch], resourceNames: ["clew-ingester-a","clew-ingester-b","clew-ingester-eu-central-1c-with-a-name-tha-0093d469"]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: ["clew-ingester-a-0","clew-ingester-a-1","clew-ingester-a-2","clew-ingester-a-3","clew-ingester-a-4","clew-ingester-a-5","clew-ingester-a-6","clew-ingester-a-7","clew-ingester-a-8","clew-ingester-a-9","clew-ingester-b-0","clew-ingester-b-1","clew-ingester-b-2","clew-ingester-b-3","clew-ingester-b-4","clew-ingester-b-5","clew-ingester-b-6","clew-ingester-b-7","clew-ingester-b-8","clew-ingester-b-9","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-0","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-1","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-2","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-3","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-4","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-5","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-6","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-7","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-8","clew-ingester-eu-central-1c-with-a-name-tha-0093d469-9"]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: clew-rollout
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: clew-rollout}
subjects:
  - {kind: ServiceAccount, name: clew-rollout, namespace: "observability"}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: clew-rollout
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
      annotations:
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: rollout
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew-rollout
      enableServiceLinks: false
      imagePullSecrets:
      - name: registry
      nodeSelector:
        kubernetes.io/arch: arm64
      priorityClassName: observability
      tolerations:
      - key: dedicated
        operator: Exists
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
          image: registry.example.com/clew:1.2.3
          imagePullPolicy: IfNotPresent
          command: [clew, rollout]
          args:
            - --namespace=observability
            - --selector=app.kubernetes.io/name=clew,app.kubernetes.io/instance=traces,app.kubernetes.io/component=ingester
            - --checksum=ef3f50655540fbdc
            - --listen=:8081
            - clew-ingester-a
            - clew-ingester-b
            - clew-ingester-eu-central-1c-with-a-name-tha-0093d469
          ports:
            - {name: ready, containerPort: 8081, protocol: TCP}
          readinessProbe:
            httpGet: {path: /ready, port: ready}
            periodSeconds: 2
          resources:
            limits:
              cpu: 100m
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
  name: clew-distributor
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: distributor
spec:
  type: LoadBalancer
  trafficDistribution: PreferClose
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
  name: clew-frontend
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
  name: clew-gateway
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: gateway
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/component: gateway
  ports:
    - {name: gateway, port: 8080, targetPort: gateway, protocol: TCP}
    - {name: gateway-grpc, port: 8090, targetPort: gateway-grpc, protocol: TCP, appProtocol: kubernetes.io/h2c}
---
# All pods, for metrics.
apiVersion: v1
kind: Service
metadata:
  name: clew-members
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
# Gateways discover each other here, so that only one of them renews each browser session.
apiVersion: v1
kind: Service
metadata:
  name: clew-gateway-peers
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
  name: clew-ingester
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
  name: clew-ingester-a
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "ef3f50655540fbdc"
spec:
  replicas: 4
  serviceName: clew-ingester
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  # Kubernetes updates no pod below the partition. The rollout controller does, one zone at a time.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 10000}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Delete}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: ingester
      clew.zone: "a"
  template:
    metadata:
      annotations:
        checksum/config: fc906f635409cc1ceac6f31550f16aa56155073ca8f2ee736267103d4d7f085c
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "a"
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew
      automountServiceAccountToken: true
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      terminationGracePeriodSeconds: 3600
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "observability"
      nodeSelector:
        kubernetes.io/arch: arm64
        topology.kubernetes.io/zone: eu-central-1a
      tolerations:
        - key: dedicated
          operator: Exists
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
          image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - --set=ring.zone=a
            - "--set=log_level=debug"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: clew-ingester-a clew-ingester-b clew-ingester-eu-central-1c-with-a-name-tha-0093d469
            - name: AWS_WEB_IDENTITY_TOKEN_FILE
              value: /var/run/secrets/clew/identity/token
            - name: AWS_ROLE_ARN
              value: arn:aws:iam::123456789012:role/clew
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: environment
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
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
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=a, --stateful-set=clew-ingester-a]
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "3"
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: s3-ca, mountPath: /etc/clew/s3-ca, readOnly: true}
            - {name: identity, mountPath: /var/run/secrets/clew/identity, readOnly: true}
            - mountPath: /tmp
              name: scratch
            - mountPath: /etc/clew/clients
              name: clients
      volumes:
        - name: config
          configMap: {name: clew, items: [{key: ingester.yaml, path: clew.yaml}]}
        - name: s3-ca
          configMap: {name: "authorities"}
        - name: identity
          projected: {sources: [{serviceAccountToken: {path: token, audience: sts.amazonaws.com}}]}
        - emptyDir: {}
          name: scratch
        - name: clients
          secret:
            secretName: authorities
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations:
          example.com/backup: "no"
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: "local-ssd"
        resources: {requests: {storage: 200Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: clew-ingester-b
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "ef3f50655540fbdc"
spec:
  replicas: 3
  serviceName: clew-ingester
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  # Kubernetes updates no pod below the partition. The rollout controller does, one zone at a time.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 10000}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Delete}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: ingester
      clew.zone: "b"
  template:
    metadata:
      annotations:
        checksum/config: fc906f635409cc1ceac6f31550f16aa56155073ca8f2ee736267103d4d7f085c
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "b"
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew
      automountServiceAccountToken: true
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      terminationGracePeriodSeconds: 3600
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "observability"
      nodeSelector:
        kubernetes.io/arch: arm64
        topology.kubernetes.io/zone: eu-central-1b
      tolerations:
        - key: dedicated
          operator: Exists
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
          image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - --set=ring.zone=b
            - "--set=log_level=debug"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: clew-ingester-a clew-ingester-b clew-ingester-eu-central-1c-with-a-name-tha-0093d469
            - name: AWS_WEB_IDENTITY_TOKEN_FILE
              value: /var/run/secrets/clew/identity/token
            - name: AWS_ROLE_ARN
              value: arn:aws:iam::123456789012:role/clew
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: environment
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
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
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=b, --stateful-set=clew-ingester-b]
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "3"
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: s3-ca, mountPath: /etc/clew/s3-ca, readOnly: true}
            - {name: identity, mountPath: /var/run/secrets/clew/identity, readOnly: true}
            - mountPath: /tmp
              name: scratch
            - mountPath: /etc/clew/clients
              name: clients
      volumes:
        - name: config
          configMap: {name: clew, items: [{key: ingester.yaml, path: clew.yaml}]}
        - name: s3-ca
          configMap: {name: "authorities"}
        - name: identity
          projected: {sources: [{serviceAccountToken: {path: token, audience: sts.amazonaws.com}}]}
        - emptyDir: {}
          name: scratch
        - name: clients
          secret:
            secretName: authorities
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations:
          example.com/backup: "no"
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: "local-ssd"
        resources: {requests: {storage: 200Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: clew-ingester-eu-central-1c-with-a-name-tha-0093d469
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: ingester
  annotations:
    clew.rollout/checksum: "ef3f50655540fbdc"
spec:
  replicas: 3
  serviceName: clew-ingester
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  # Kubernetes updates no pod below the partition. The rollout controller does, one zone at a time.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 10000}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Delete}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: ingester
      clew.zone: "eu-central-1c-with-a-name-that-is-too-long"
  template:
    metadata:
      annotations:
        checksum/config: fc906f635409cc1ceac6f31550f16aa56155073ca8f2ee736267103d4d7f085c
        example.com/team: observability
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: ingester
        clew.zone: "eu-central-1c-with-a-name-that-is-too-long"
        cost-center: "20261230"
        team: observability
    spec:
      serviceAccountName: clew
      automountServiceAccountToken: true
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      terminationGracePeriodSeconds: 3600
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "observability"
      nodeSelector:
        kubernetes.io/arch: arm64
        topology.kubernetes.io/zone: eu-central-1c
      tolerations:
        - key: dedicated
          operator: Exists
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
          image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
          imagePullPolicy: IfNotPresent
          command: [clew]
          args:
            - --config=/etc/clew/config/clew.yaml
            - --set=ring.zone=eu-central-1c-with-a-name-that-is-too-long
            - "--set=log_level=debug"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: clew-ingester-a clew-ingester-b clew-ingester-eu-central-1c-with-a-name-tha-0093d469
            - name: AWS_WEB_IDENTITY_TOKEN_FILE
              value: /var/run/secrets/clew/identity/token
            - name: AWS_ROLE_ARN
              value: arn:aws:iam::123456789012:role/clew
            - name: HTTPS_PROXY
              value: http://proxy.example.com:3128
          envFrom:
            - configMapRef:
                name: environment
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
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
                command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone=eu-central-1c-with-a-name-that-is-too-long, --stateful-set=clew-ingester-eu-central-1c-with-a-name-tha-0093d469]
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "3"
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: config, mountPath: /etc/clew/config, readOnly: true}
            - {name: data, mountPath: /var/lib/clew}
            - {name: s3-ca, mountPath: /etc/clew/s3-ca, readOnly: true}
            - {name: identity, mountPath: /var/run/secrets/clew/identity, readOnly: true}
            - mountPath: /tmp
              name: scratch
            - mountPath: /etc/clew/clients
              name: clients
      volumes:
        - name: config
          configMap: {name: clew, items: [{key: ingester.yaml, path: clew.yaml}]}
        - name: s3-ca
          configMap: {name: "authorities"}
        - name: identity
          projected: {sources: [{serviceAccountToken: {path: token, audience: sts.amazonaws.com}}]}
        - emptyDir: {}
          name: scratch
        - name: clients
          secret:
            secretName: authorities
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations:
          example.com/backup: "no"
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: "local-ssd"
        resources: {requests: {storage: 200Gi}}
---
apiVersion: v1
kind: Pod
metadata:
  name: clew-verify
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
  imagePullSecrets:
    - name: registry
  nodeSelector:
    kubernetes.io/arch: arm64
  tolerations:
    - key: dedicated
      operator: Exists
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
      image: registry.example.com/clew@sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8
      imagePullPolicy: IfNotPresent
      command: [clew, verify]
      args:
        - --otlp-url=clew-distributor:4317
        - --url=http://clew-frontend:3200
        - --wait=30s
        - --tenant=clew-verify
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
