apiVersion: v1
kind: ConfigMap
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
data:
  single.yaml: |
    allowed_hosts:
    - clew.example.com
    - traces.example.com
    - '*'
    data_dir: /var/lib/clew
    listen_host: 0.0.0.0
    multitenancy: false
    ruler:
      external_url: http://clew.example.com
    storage:
      backend: s3
      cluster_id: observability-traces
      prefix: ""
      s3:
        bucket: other
        endpoint: ${S3_ENDPOINT:-}
        region: ${S3_REGION:-}
    target: all
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
spec:
  rules:
    - host: clew.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: traces-frontend, port: {name: ui}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "traces"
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
    - traces.example.com
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      backendRefs:
        - {group: "", kind: Service, name: traces-frontend, port: 16686, weight: 1}
---
apiVersion: route.openshift.io/v1
kind: Route
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
spec:
  to: {kind: Service, name: traces-frontend, weight: 100}
  port: {targetPort: ui}
  # The router trusts certificates from the service CA. Other certificates are presented to clients.
  tls:
    termination: edge
    insecureEdgeTerminationPolicy: Redirect
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "traces"
      app.kubernetes.io/instance: "traces"
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "traces"
              app.kubernetes.io/instance: "traces"
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: In, values: [distributor, ingester, frontend, querier, compactor]}
    # Gateways and helm test.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "traces"
              app.kubernetes.io/instance: "traces"
      ports: [{port: otlp-grpc}, {port: otlp-http}, {port: ui}, {port: admin}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: traces-distributor
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: distributor
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "traces"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: single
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
  name: traces-frontend
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: frontend
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "traces"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: single
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: admin}
        - {port: ui, protocol: TCP}
        - {port: jaeger-query, protocol: TCP}
        - {port: tempo-grpc, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: traces-distributor
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: distributor
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "traces"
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
  name: traces-frontend
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: frontend
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/component: single
  ports:
    - {name: tempo, port: 3200, targetPort: admin}
    - {name: ui, port: 16686, targetPort: ui, protocol: TCP}
    - {name: jaeger-query, port: 16685, targetPort: jaeger-query, protocol: TCP, appProtocol: kubernetes.io/h2c}
    - {name: tempo-grpc, port: 9095, targetPort: tempo-grpc, protocol: TCP, appProtocol: kubernetes.io/h2c}
---
# All pods, for metrics.
apiVersion: v1
kind: Service
metadata:
  name: traces-members
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
  ports:
    - {name: admin, port: 3200, targetPort: admin}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: traces
  labels:
    app.kubernetes.io/name: "traces"
    app.kubernetes.io/instance: "traces"
    app.kubernetes.io/version: "0.7.0-dev"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clew-0.7.0-dev
    app.kubernetes.io/component: single
spec:
  replicas: 1
  serviceName: traces-members
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: "traces"
      app.kubernetes.io/instance: "traces"
      app.kubernetes.io/component: single
  template:
    metadata:
      annotations:
        checksum/config: 792344fdd527478c9925c7462cb54727344518fd9044dc5ab742577fe97ae1b0
      labels:
        app.kubernetes.io/name: "traces"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: single
    spec:
      serviceAccountName: default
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
              app.kubernetes.io/name: "traces"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: single
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "traces"
              app.kubernetes.io/instance: "traces"
              app.kubernetes.io/component: single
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
            - name: S3_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_id, optional: true}}
            - name: S3_ACCESS_KEY_SECRET
              valueFrom: {secretKeyRef: {name: "bucket", key: access_key_secret, optional: true}}
            - name: S3_ENDPOINT
              valueFrom: {secretKeyRef: {name: "bucket", key: endpoint, optional: true}}
            - name: S3_REGION
              valueFrom: {secretKeyRef: {name: "bucket", key: region, optional: true}}
            - name: AWS_WEB_IDENTITY_TOKEN_FILE
              value: /var/run/secrets/clew/identity/token
            - name: AWS_ROLE_ARN
              valueFrom: {secretKeyRef: {name: "bucket", key: role_arn}}
          ports:
            - {name: admin, containerPort: 3200, protocol: TCP}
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
            - {name: identity, mountPath: /var/run/secrets/clew/identity, readOnly: true}
      volumes:
        - name: config
          configMap: {name: traces, items: [{key: single.yaml, path: clew.yaml}]}
        - name: identity
          projected: {sources: [{serviceAccountToken: {path: token, audience: sts.amazonaws.com}}]}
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
  name: traces-verify
  labels:
    app.kubernetes.io/name: "traces"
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
        - --url=http://traces-frontend:3200
        - --wait=30s
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
