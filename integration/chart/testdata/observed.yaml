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
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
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
  scaleTargetRef: {name: traces-clew-distributor}
  minReplicaCount: 2
  maxReplicaCount: 10
  triggers:
    - type: cpu
      metricType: Utilization
      metadata: {value: "70"}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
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
  scaleTargetRef: {name: traces-clew-frontend}
  minReplicaCount: 3
  maxReplicaCount: 5
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          stabilizationWindowSeconds: 600
  triggers:
    - type: cpu
      metricType: Utilization
      metadata: {value: "60"}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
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
  scaleTargetRef: {name: traces-clew-querier}
  minReplicaCount: 2
  maxReplicaCount: 20
  triggers:
    - type: cpu
      metricType: Utilization
      metadata: {value: "70"}
    # Scale in proportion to the time that query shards wait for a querier.
    - type: prometheus
      metricType: Value
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        query: histogram_quantile(0.9, sum by (le) (rate(clew_frontend_queue_seconds_bucket{namespace="observability"}[2m]))) > 0 or vector(0)
        threshold: "0.1"
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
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
  scaleTargetRef: {name: traces-clew-compactor}
  minReplicaCount: 2
  maxReplicaCount: 10
  triggers:
    - type: cpu
      metricType: Utilization
      metadata: {value: "70"}
    # One compactor per 16 GiB of backlog, which is an hour of work.
    - type: prometheus
      metricType: AverageValue
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        query: sum(clew_compactor_debt_bytes{namespace="observability"})
        threshold: "17179869184"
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
    frontend:
      query_timeout: 20s
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    ruler:
      alertmanager:
        urls:
        - http://alertmanager.monitoring:9093
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      cluster_id: observability-traces
    target: distributor
  ingester.yaml: |
    data_dir: /var/lib/clew
    frontend:
      query_timeout: 20s
    ingester:
      log:
        max_bytes: 8GiB
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    ruler:
      alertmanager:
        urls:
        - http://alertmanager.monitoring:9093
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        bucket: traces
        region: eu-central-1
    target: ingester
  frontend.yaml: |
    data_dir: /var/lib/clew
    frontend:
      query_timeout: 20s
    listen_host: 0.0.0.0
    multitenancy: false
    remote_write:
      file: /etc/clew/remote-write/remote-write.yaml
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    ruler:
      alertmanager:
        urls:
        - http://alertmanager.monitoring:9093
      external_url: http://localhost:16686
      path: /etc/clew/rules
      receivers_file: /etc/clew/notifications/receivers.yaml
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        bucket: traces
        region: eu-central-1
    target: frontend
  querier.yaml: |
    data_dir: /var/lib/clew
    frontend:
      query_timeout: 20s
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    ruler:
      alertmanager:
        urls:
        - http://alertmanager.monitoring:9093
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        bucket: traces
        region: eu-central-1
    target: querier
  compactor.yaml: |
    data_dir: /var/lib/clew
    frontend:
      query_timeout: 20s
    listen_host: 0.0.0.0
    multitenancy: false
    ring:
      advertise_host: ${POD_IP}
      enabled: true
      join:
      - traces-clew-ingester:7946
      name: ${POD_NAME}
    ruler:
      alertmanager:
        urls:
        - http://alertmanager.monitoring:9093
    self_tracing:
      endpoint: traces-clew-distributor:4317
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        bucket: traces
        region: eu-central-1
    target: compactor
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
  slo.yaml: |-
    objectives:
    - min_calls: 1000000
      service: checkout
      target: 99.99
  text.yaml: |
    groups:
      - name: shop
        rules:
          - {alert: Errors, expr: '{ status = error } | rate() > 1', annotations: {summary: '{{ $value }}'}}
---
apiVersion: v1
kind: Secret
metadata:
  name: traces-clew-notifications
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
stringData:
  receivers.yaml: |
    receivers:
    - name: team
      webhook:
        url: http://127.0.0.1:1/hook
    routes:
    - receivers:
      - team
---
apiVersion: v1
kind: Secret
metadata:
  name: traces-clew-remote-write
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
stringData:
  remote-write.yaml: |
    targets:
    - endpoint: http://prometheus.monitoring:9090/api/v1/write
      name: prometheus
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
        checksum/config: f5d2a6e2aba674be98e24f226e6d03502002fcd8dfa712cd8d2d8094349ca82a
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
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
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
            - {name: jaeger-compact, containerPort: 6831, protocol: UDP}
            - {name: jaeger-binary, containerPort: 6832, protocol: UDP}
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
        checksum/config: 9171633bd5faf3a5d850955c31f90d418e1a5689f06d8eedd90757072b444864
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
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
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
            - {name: notifications, mountPath: /etc/clew/notifications, readOnly: true}
            - {name: remote-write, mountPath: /etc/clew/remote-write, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: frontend.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
        - name: rules
          configMap:
            name: traces-clew-rules
        - name: notifications
          projected:
            sources:
              - secret: {name: traces-clew-notifications}
        - name: remote-write
          secret: {secretName: "traces-clew-remote-write"}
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
  annotations:
    clew.autoscaling/replicas-kept: ""
spec:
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
        checksum/config: 7386b3ef93dc83f65bd7993d7422f215a054620f58ff5af9106030230188e6c2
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
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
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
  annotations:
    clew.autoscaling/replicas-kept: ""
spec:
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
        checksum/config: a38bf9a74b5231d556aeea538394dccdbd770a51206b9b92071af7a3066a9336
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
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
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
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: compactor.yaml, path: clew.yaml}]}
        - name: data
          emptyDir: {}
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
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: members
  endpoints:
    - port: admin
      interval: 15s
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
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
  groups:
  - name: clew-recorded
    rules:
    - expr: |
        sum by (namespace) (rate(clew_distributor_requests_total{code=~"5..|429|ResourceExhausted|Unavailable|Internal|DeadlineExceeded|Unknown"}[5m]))
          / sum by (namespace) (rate(clew_distributor_requests_total[5m]))
      record: clew:write_errors:ratio_rate5m
    - expr: |
        sum by (namespace) (rate(clew_frontend_request_seconds_count{status=~"5.."}[5m]))
          / sum by (namespace) (rate(clew_frontend_request_seconds_count[5m]))
      record: clew:read_errors:ratio_rate5m
    - expr: |
        sum by (namespace) (rate(clew_storage_s3_errors_total[5m]))
          / sum by (namespace) (rate(clew_storage_s3_requests_total[5m]))
      record: clew:s3_errors:ratio_rate5m
    - expr: histogram_quantile(0.99, sum by (namespace, le) (rate(clew_distributor_push_seconds_bucket[5m])))
      record: clew:push_seconds:p99_rate5m
    - expr: histogram_quantile(0.99, sum by (namespace, le) (rate(clew_frontend_request_seconds_bucket[5m])))
      record: clew:query_seconds:p99_rate5m
  - name: clew-cluster
    rules:
    - alert: ClewAbsent
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewabsent
        summary: No Clew process can be scraped.
      expr: absent(clew_build_info)
      for: 5m
      labels:
        severity: critical
    - alert: ClewRoleMissing
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewrolemissing
        summary: The cluster has no {{ $labels.role }}.
      expr: max by (namespace, role) (clew_ingester_ring_live_members{role!="gateway"})
        == 0
      for: 5m
      labels:
        severity: critical
    - alert: ClewIngesterDead
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewingesterdead
        summary: 'Unresponsive ingesters in zone {{ $labels.zone }}: {{ $value }}.'
      expr: max by (namespace, zone) (clew_ingester_ring_members{state="dead"}) > 0
      for: 2m
      labels:
        severity: critical
    - alert: ClewRestarts
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewrestarts
        summary: '{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes.'
      expr: changes(process_start_time_seconds[30m]) > 2 and on (namespace, job, instance)
        clew_build_info
      labels:
        severity: warning
    - alert: ClewBug
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewbug
        summary: '{{ $labels.instance }} hit a bug: it panicked or quarantined data.'
      expr: |
        increase(clew_distributor_panics_total[1h]) > 0
          or increase(clew_frontend_panics_total[1h]) > 0
          or increase(clew_ingester_quarantined_portions_total[1h]) > 0
          or clew_ingester_quarantined_portions_total > 0 unless clew_ingester_quarantined_portions_total offset 1h
      labels:
        severity: warning
  - name: clew-writes
    rules:
    - alert: ClewWritesFailing
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesfailing
        summary: '{{ $value | humanizePercentage }} of write requests are failing.'
      expr: clew:write_errors:ratio_rate5m > 0.05
      for: 5m
      labels:
        severity: critical
    - alert: ClewNoWrites
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewnowrites
        summary: '{{ $labels.instance }} cannot write spans: too few ingesters are available.'
      expr: clew_distributor_writable == 0
      for: 2m
      labels:
        severity: critical
    - alert: ClewWritesRefused
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesrefused
        summary: 'Writes of tenant {{ $labels.tenant }} are being refused with a retryable
          error: {{ $labels.reason }}.'
      expr: sum by (namespace, tenant, reason) (rate(clew_distributor_requests_refused_total[5m]))
        > 0
      for: 10m
      labels:
        severity: warning
    - alert: ClewWritesSlow
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesslow
        summary: The p99 push latency is {{ $value | humanizeDuration }}.
      expr: clew:push_seconds:p99_rate5m > 1
      for: 10m
      labels:
        severity: warning
    - alert: ClewSpansDiscarded
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewspansdiscarded
        summary: 'Spans of tenant {{ $labels.tenant }} are being discarded: {{ $labels.reason
          }}.'
      expr: sum by (namespace, tenant, reason) (rate(clew_distributor_spans_rejected_total[5m]))
        > 0
      for: 15m
      labels:
        severity: warning
    - alert: ClewCopiesDropped
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewcopiesdropped
        summary: 'Spans forwarded to {{ $labels.target }} are being dropped: {{ $labels.reason
          }}.'
      expr: sum by (namespace, target, reason) (rate(clew_distributor_forward_dropped_spans_total[5m]))
        > 0
      for: 10m
      labels:
        severity: warning
  - name: clew-ingesters
    rules:
    - alert: ClewLogNearlyFull
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewlognearlyfull
        summary: The WAL of {{ $labels.instance }} is at {{ $value | humanizePercentage
          }} of its size limit.
      expr: clew_ingester_log_bytes / clew_ingester_log_limit_bytes > 0.8
      for: 5m
      labels:
        severity: critical
    - alert: ClewDiskNearlyFull
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdisknearlyfull
        summary: The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B
          left.
      expr: clew_ingester_log_free_bytes < 4 * clew_ingester_log_reserved_bytes
      for: 5m
      labels:
        severity: critical
    - alert: ClewMemoryNearlyFull
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewmemorynearlyfull
        summary: Live spans of {{ $labels.instance }} use {{ $value | humanizePercentage
          }} of their memory budget.
      expr: clew_ingester_live_bytes / clew_ingester_live_limit_bytes > 0.9
      for: 5m
      labels:
        severity: warning
    - alert: ClewBlocksNotBuilt
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewblocksnotbuilt
        summary: '{{ $labels.instance }} cannot build blocks.'
      expr: increase(clew_ingester_block_failures_total[10m]) > 0
      for: 10m
      labels:
        severity: critical
    - alert: ClewBlocksNotStored
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewblocksnotstored
        summary: '{{ $labels.instance }} has {{ $value }} blocks that cannot be uploaded
          to the store.'
      expr: clew_ingester_blocks_staged > 0 and increase(clew_ingester_add_failures_total[10m])
        > 0
      for: 10m
      labels:
        severity: critical
    - alert: ClewLogDamaged
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewlogdamaged
        summary: The WAL of {{ $labels.instance }} is corrupt; spans may be lost.
      expr: clew_ingester_log_damaged_ranges_total > 0
      labels:
        severity: critical
  - name: clew-store
    rules:
    - alert: ClewStoreFailing
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewstorefailing
        summary: '{{ $value | humanizePercentage }} of requests to the bucket are failing.'
      expr: clew:s3_errors:ratio_rate5m > 0.1
      for: 5m
      labels:
        severity: critical
    - alert: ClewStoreUnavailable
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewstoreunavailable
        summary: The circuit breaker of the bucket is open (scope {{ $labels.scope }}),
          so query results are incomplete.
      expr: sum by (namespace, scope) (clew_storage_breaker_open) > 0
      for: 2m
      labels:
        severity: critical
    - alert: ClewClockOff
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewclockoff
        summary: The clock of {{ $labels.instance }} differs from the object store's
          by {{ $value | humanizeDuration }}.
      expr: abs(clew_storage_s3_clock_offset_seconds) > 60 or abs(clew_compactor_clock_offset_seconds)
        > 60
      for: 10m
      labels:
        severity: warning
    - alert: ClewClockJumped
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewclockjumped
        summary: The clock of {{ $labels.instance }} has jumped ahead by {{ $value |
          humanizeDuration }}, or Clew was down for that long. Check the clock. Within
          a day, the jump counts toward each retention that is longer, and toward the
          others after POST /clock/confirm.
      expr: clew_compactor_clock_jump_seconds > 24 * 3600
      for: 5m
      labels:
        severity: warning
    - alert: ClewCompactionBehind
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewcompactionbehind
        summary: Compaction has had a backlog for {{ $value | humanizeDuration }}.
      expr: max by (namespace) (clew_compactor_debt_seconds) > 6 * 3600
      for: 15m
      labels:
        severity: warning
    - alert: ClewDiskFullWithinADay
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdiskfullwithinaday
        summary: The disk of {{ $labels.instance }} will be full in {{ $value | humanizeDuration
          }}. compactor.retention_disk_percent deletes the oldest data instead of refusing
          pushes.
      expr: clew_compactor_disk_full_seconds < 24 * 3600
      for: 15m
      labels:
        severity: warning
    - alert: ClewDiskLimitUnreachable
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdisklimitunreachable
        summary: Other files on the disk of {{ $labels.instance }} exceed compactor.retention_disk_percent
          by {{ $value | humanize1024 }}B, so the blocks cannot grow.
      expr: clew_compactor_other_files_excess_bytes > 0
      for: 15m
      labels:
        severity: warning
    - alert: ClewSettingDoubtful
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewsettingdoubtful
        summary: A setting of {{ $labels.instance }} is a likely mistake, and is not
          used.
      expr: clew_storage_doubtful_settings > 0
      for: 5m
      labels:
        severity: warning
    - alert: ClewSizeLimitIgnored
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewsizelimitignored
        summary: A limit on the size of blocks has no unit, so {{ $labels.instance }}
          ignores it.
      expr: clew_compactor_ignored_size_limits > 0
      for: 5m
      labels:
        severity: warning
    - alert: ClewRetentionShortened
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewretentionshortened
        summary: A size limit has shortened the retention of tenant {{ $labels.tenant
          }} to {{ $value | humanizeDuration }}.
      expr: clew_compactor_retention_seconds < (clew_compactor_configured_retention_seconds
        < +Inf) / 2 or (clew_compactor_retention_seconds and clew_compactor_excess_bytes
        > 0)
      for: 15m
      labels:
        severity: warning
    - alert: ClewRetentionHeld
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewretentionheld
        summary: A retention setting of tenant {{ $labels.tenant }} is missing on {{
          $labels.instance }}, so the value that the store has recorded applies.
      expr: clew_compactor_retention_held_settings > 0
      for: 5m
      labels:
        severity: warning
    - alert: ClewRetentionRulesPending
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewretentionrulespending
        summary: In {{ $value | humanizeDuration }}, new retention settings will start
          to delete traces of tenant {{ $labels.tenant }} earlier than before.
      expr: clew_compactor_retention_rules_pending_timestamp_seconds - time()
      for: 5m
      labels:
        severity: warning
    - alert: ClewRetentionRulesNotApplied
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewretentionrulesnotapplied
        summary: The file of retention rules on {{ $labels.instance }} is invalid, or
          its rules have made no progress for 6 hours.
      expr: clew_compactor_retention_rules_invalid > 0 or min_over_time(clew_compactor_thinning_due_blocks[6h])
        > 0 and clew_compactor_thinning_due_blocks >= clew_compactor_thinning_due_blocks
        offset 6h
      for: 15m
      labels:
        severity: warning
    - alert: ClewBlocksDamaged
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewblocksdamaged
        summary: '{{ $value }} blocks cannot be read.'
      expr: max by (namespace) (clew_compactor_damaged_blocks) > 0
      for: 15m
      labels:
        severity: critical
    - alert: ClewDeletionOverdue
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdeletionoverdue
        summary: '{{ $value }} deletions have missed their deadline.'
      expr: sum by (namespace) (clew_compactor_overdue_deletions) > 0
      for: 5m
      labels:
        severity: critical
  - name: clew-reads
    rules:
    - alert: ClewQueriesFailing
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewqueriesfailing
        summary: '{{ $value | humanizePercentage }} of queries are failing.'
      expr: clew:read_errors:ratio_rate5m > 0.05
      for: 5m
      labels:
        severity: critical
    - alert: ClewQueriesSlow
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewqueriesslow
        summary: The p99 query latency is {{ $value | humanizeDuration }}.
      expr: clew:query_seconds:p99_rate5m > 10
      for: 15m
      labels:
        severity: warning
    - alert: ClewAnswersIncomplete
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewanswersincomplete
        summary: Query results are incomplete because some data could not be read.
      expr: sum by (namespace) (rate(clew_frontend_incomplete_answers_total{reason="failed"}[5m]))
        > 0
      for: 10m
      labels:
        severity: warning
    - alert: ClewGatewayFilesStale
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewgatewayfilesstale
        summary: '{{ $labels.instance }} cannot load its changed tenants or roles file,
          and still uses the last valid version.'
      expr: clew_gateway_stale_files > 0
      for: 10m
      labels:
        severity: warning
  - name: clew-remote-write
    rules:
    - alert: ClewRemoteWriteBehind
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewremotewritebehind
        summary: Remote write to {{ $labels.target }} is behind, so it receives no new
          span metrics.
      expr: |
        max by (namespace, target) (timestamp(clew_remote_write_reached_timestamp_seconds) - clew_remote_write_reached_timestamp_seconds) > 15 * 60
          or sum by (namespace, target) (label_replace(rate(clew_duty_restarts_total{duty=~"remote_write.+"}[5m]), "target", "$1", "duty", "remote_write.(.+)")) > 0.05
      for: 5m
      labels:
        severity: warning
    - alert: ClewRemoteWriteRefused
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewremotewriterefused
        summary: 'Remote write samples for {{ $labels.target }} are being dropped: {{
          $labels.reason }}.'
      expr: sum by (namespace, target, reason) (rate(clew_remote_write_dropped_samples_total[5m]))
        > 0
      for: 10m
      labels:
        severity: warning
  - name: clew-rules
    rules:
    - alert: ClewRulesFailing
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewrulesfailing
        summary: Rules{{ with $labels.tenant }} of {{ . }}{{ end }} cannot be read or
          evaluated.
      expr: sum by (namespace, tenant) (clew_ruler_failing_rules) > 0 or max by (namespace)
        (clew_ruler_files_stale) > 0
      for: 10m
      labels:
        severity: warning
    - alert: ClewAlertsNotSent
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewalertsnotsent
        summary: Clew's ruler cannot deliver alerts to any Alertmanager.
      expr: |
        sum by (namespace) (rate(clew_ruler_notifications_total{result="failed"}[5m])) > 0
          unless sum by (namespace) (rate(clew_ruler_notifications_total{result="ok"}[5m])) > 0
      for: 5m
      labels:
        severity: critical
    - alert: ClewDetectionStalled
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdetectionstalled
        summary: Clew has not finished a round of detection for minutes, so incidents
          may page nobody.
      expr: sum by (namespace) (clew_frontend_findings_stalled_tenants{notifications="on"})
        > 0
      for: 1m
      labels:
        severity: critical
    - alert: ClewIncidentsNotStored
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewincidentsnotstored
        summary: Clew has not finished a round of detection for minutes, for a tenant
          without notifications.
      expr: sum by (namespace) (clew_frontend_findings_stalled_tenants{notifications="off"})
        > 0
      for: 1m
      labels:
        severity: warning
    - alert: ClewNotificationsNotDelivered
      annotations:
        runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewnotificationsnotdelivered
        summary: Clew cannot deliver notifications to Slack, PagerDuty or a webhook.
      expr: |
        max by (namespace) (min_over_time(clew_notify_pending[10m])) > 0
          or sum by (namespace) (increase(clew_notify_dropped_total{reason!="muted"}[30m])) > 0
          or sum by (namespace) (rate(clew_notify_store_failures_total[2m])) > 0
          or max by (namespace) (clew_notify_file_stale) > 0
      for: 5m
      labels:
        severity: critical
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: traces-clew-datasource
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    grafana_datasource: "1"
data:
  traces-clew.yaml: |
    apiVersion: 1
    datasources:
      - name: Clew
        uid: traces-clew
        type: tempo
        access: proxy
        url: http://traces-clew-frontend.observability:3200
        jsonData:
          streamingEnabled: {search: true, metrics: true}
          nodeGraph: {enabled: true}
          serviceMap: {datasourceUid: traces-clew-metrics}
      - name: Clew metrics
        uid: traces-clew-metrics
        type: prometheus
        access: proxy
        url: http://traces-clew-frontend.observability:3200/prometheus
        jsonData:
          prometheusType: Prometheus
          prometheusVersion: 3.0.0
          exemplarTraceIdDestinations: [{name: trace_id, datasourceUid: traces-clew}]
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
    - ports: [{port: admin}]
      from:
        - namespaceSelector: {}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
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
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: distributor
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: otlp-grpc, protocol: TCP}
        - {port: otlp-http, protocol: TCP}
        - {port: jaeger-http, protocol: TCP}
        - {port: jaeger-grpc, protocol: TCP}
        - {port: zipkin, protocol: TCP}
        - {port: sampling-http, protocol: TCP}
        - {port: sampling-grpc, protocol: TCP}
        - {port: jaeger-compact, protocol: UDP}
        - {port: jaeger-binary, protocol: UDP}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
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
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: frontend
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: admin}
        - {port: ui, protocol: TCP}
        - {port: zipkin, protocol: TCP}
        - {port: jaeger-query, protocol: TCP}
        - {port: tempo-grpc, protocol: TCP}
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
            - --checksum=db912999cec197ba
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
    - {name: jaeger-compact, port: 6831, targetPort: jaeger-compact, protocol: UDP}
    - {name: jaeger-binary, port: 6832, targetPort: jaeger-binary, protocol: UDP}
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
    clew.rollout/checksum: "db912999cec197ba"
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
        checksum/config: 9c94614136200ff22f0f8af10f02a399555acdc5e9a5a349755e8e819121d79c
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
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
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
    clew.rollout/checksum: "db912999cec197ba"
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
        checksum/config: 9c94614136200ff22f0f8af10f02a399555acdc5e9a5a349755e8e819121d79c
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
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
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
    clew.rollout/checksum: "db912999cec197ba"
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
        checksum/config: 9c94614136200ff22f0f8af10f02a399555acdc5e9a5a349755e8e819121d79c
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
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: INGESTER_SETS
              value: traces-clew-ingester-a traces-clew-ingester-b traces-clew-ingester-c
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
        - --url=http://traces-clew-frontend:3200
        - --wait=30s
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
