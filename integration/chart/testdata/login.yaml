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
  single.yaml: |
    data_dir: /var/lib/clew
    distributor:
      packet_tenant: shop
    gateway:
      rbac_file: /etc/clew/gateway/rbac.yaml
      tenants_file: /etc/clew/gateway/tenants.yaml
      tls:
        cert_file: /etc/clew/gateway-tls/tls.crt
        key_file: /etc/clew/gateway-tls/tls.key
    listen_host: 0.0.0.0
    multitenancy: true
    ruler:
      external_url: https://clew.example.com/api/traces/v1/{tenant}
      path: /etc/clew/rules
    storage:
      cluster_id: observability-traces
    target: all
    unauthenticated_access: all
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
    - name: shop
      tokenReview: {}
  rbac.yaml: |
    roleBindings: []
    roles: []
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
    - service: checkout
      target: 99%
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
spec:
  parentRefs:
    - group: gateway.networking.k8s.io
      kind: Gateway
      name: public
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
    caCertificateRefs:
      - {group: "", kind: ConfigMap, name: "authorities"}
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
spec:
  to: {kind: Service, name: traces-clew-gateway, weight: 100}
  port: {targetPort: gateway}
  # The router trusts certificates from the service CA. Other certificates are presented to clients.
  tls:
    termination: passthrough
    insecureEdgeTerminationPolicy: Redirect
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
      - name: Clew (shop)
        uid: traces-clew
        type: tempo
        access: proxy
        url: http://traces-clew-frontend.observability:3200
        jsonData:
          streamingEnabled: {search: true, metrics: true}
          nodeGraph: {enabled: true}
          serviceMap: {datasourceUid: traces-clew-metrics}
          httpHeaderName1: X-Scope-OrgID
        secureJsonData:
          httpHeaderValue1: "shop"
      - name: Clew metrics (shop)
        uid: traces-clew-metrics
        type: prometheus
        access: proxy
        url: http://traces-clew-frontend.observability:3200/prometheus
        jsonData:
          prometheusType: Prometheus
          prometheusVersion: 3.0.0
          exemplarTraceIdDestinations: [{name: trace_id, datasourceUid: traces-clew}]
          httpHeaderName1: X-Scope-OrgID
        secureJsonData:
          httpHeaderValue1: "shop"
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
      app.kubernetes.io/component: single
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: gateway, protocol: TCP}
        - {port: gateway-grpc, protocol: TCP}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: traces-clew-queries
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
      app.kubernetes.io/component: single
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: admin}
        - {port: ui, protocol: TCP}
        - {port: jaeger-query, protocol: TCP}
        - {port: tempo-grpc, protocol: TCP}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: grafana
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
    app.kubernetes.io/component: single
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
    app.kubernetes.io/component: single
  ports:
    - {name: tempo, port: 3200, targetPort: admin}
    - {name: ui, port: 16686, targetPort: ui, protocol: TCP}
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
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/component: single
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
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: traces-clew
  labels:
    app.kubernetes.io/name: "clew"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: single
spec:
  replicas: 1
  serviceName: traces-clew-members
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: "clew"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: single
  template:
    metadata:
      annotations:
        checksum/config: a1ec7a45c14662105f69f7d44d89b6bf4a3509b8410eb79b9a7eb103bd2a84fa
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: single
    spec:
      serviceAccountName: traces-clew
      automountServiceAccountToken: true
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
              app.kubernetes.io/component: single
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "clew"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: single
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
            - {name: otlp-grpc, containerPort: 4317, protocol: TCP}
            - {name: otlp-http, containerPort: 4318, protocol: TCP}
            - {name: jaeger-http, containerPort: 14268, protocol: TCP}
            - {name: jaeger-grpc, containerPort: 14250, protocol: TCP}
            - {name: zipkin, containerPort: 9411, protocol: TCP}
            - {name: sampling-http, containerPort: 5778, protocol: TCP}
            - {name: sampling-grpc, containerPort: 5779, protocol: TCP}
            - {name: jaeger-compact, containerPort: 6831, protocol: UDP}
            - {name: jaeger-binary, containerPort: 6832, protocol: UDP}
            - {name: ui, containerPort: 16686, protocol: TCP}
            - {name: jaeger-query, containerPort: 16685, protocol: TCP}
            - {name: tempo-grpc, containerPort: 9095, protocol: TCP}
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
            - {name: gateway, mountPath: /etc/clew/gateway, readOnly: true}
            - {name: gateway-tls, mountPath: /etc/clew/gateway-tls, readOnly: true}
            - {name: rules, mountPath: /etc/clew/rules, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces-clew, items: [{key: single.yaml, path: clew.yaml}]}
        - name: gateway
          secret: {secretName: "traces-clew-gateway"}
        - name: gateway-tls
          secret: {secretName: "certificate"}
        - name: rules
          configMap:
            name: traces-clew-rules
            items:
              - {key: shop.yaml, path: shop/rules.yaml}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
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
        - --tenant=clew-verify
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
