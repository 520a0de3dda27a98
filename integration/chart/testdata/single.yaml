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
    listen_host: 0.0.0.0
    multitenancy: false
    ruler:
      external_url: http://localhost:16686
    storage:
      cluster_id: observability-traces
    target: all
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
        checksum/config: 48dca4c9b063db006d5dad5bed4e40c7e03e4e473b1c0f2c3ae6916d9985218e
      labels:
        app.kubernetes.io/name: "clew"
        app.kubernetes.io/instance: "traces"
        app.kubernetes.io/component: single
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
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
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
              cpu: 250m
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
          configMap: {name: traces-clew, items: [{key: single.yaml, path: clew.yaml}]}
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
