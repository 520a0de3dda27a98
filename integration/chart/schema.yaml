# What values of the chart may be. go test -update makes values.schema.json of it, where
# definitions.config has every key of Clew's configuration besides.
$schema: http://json-schema.org/draft-07/schema#
title: Values of Clew's chart
type: object
additionalProperties: false
properties:
  global: {type: object}   # which helm adds if this is the chart of another one
  mode: {enum: [cluster, single]}
  size: {enum: [demo, small, medium, large]}
  image:
    type: object
    additionalProperties: false
    properties:
      repository: {type: string, minLength: 1}
      tag: {$ref: "#/definitions/text"}
      digest: {type: string, pattern: "^(sha256:[0-9a-f]{64})?$"}
      pullPolicy: {enum: [Always, IfNotPresent, Never]}
      pullSecrets: {$ref: "#/definitions/objects"}
  nameOverride: {$ref: "#/definitions/text"}
  fullnameOverride: {type: string}
  config: {$ref: "#/definitions/config"}
  tenantLimits:
    type: object
    additionalProperties:
      type: object
      additionalProperties: false
      properties:
        ingest: {$ref: "#/definitions/config/properties/limits/properties/ingest"}
        query: {$ref: "#/definitions/config/properties/limits/properties/query"}
        metrics: {$ref: "#/definitions/config/properties/limits/properties/metrics"}
  retentionRules:
    type: object
    additionalProperties: false
    properties:
      rules: {$ref: "#/definitions/objects"}
      tenants: {type: object, additionalProperties: {$ref: "#/definitions/objects"}}
  rules:
    type: object
    propertyNames: {pattern: "^[a-zA-Z0-9_-][a-zA-Z0-9_.-]*$"}
    additionalProperties:
      type: [object, string]
      additionalProperties: false
      properties: {groups: {$ref: "#/definitions/objects"}, objectives: {$ref: "#/definitions/objects"}}
  notifications:
    type: object
    additionalProperties: false
    properties:
      receivers: {$ref: "#/definitions/objects"}
      routes: {$ref: "#/definitions/objects"}
      secretName: {$ref: "#/definitions/text"}
  remoteWrite:
    type: object
    additionalProperties: false
    properties:
      targets: {$ref: "#/definitions/objects"}
      secretName: {$ref: "#/definitions/text"}
  storage:
    type: object
    additionalProperties: false
    properties:
      clusterID: {$ref: "#/definitions/text"}
      prefix: {$ref: "#/definitions/text"}
      s3:
        type: object
        additionalProperties: false
        properties:
          secretName: {$ref: "#/definitions/text"}
          bucket: {$ref: "#/definitions/text"}
          endpoint: {type: string, pattern: "^(https?://.+)?$"}
          region: {$ref: "#/definitions/text"}
          caConfigMap: {$ref: "#/definitions/text"}
          webIdentity:
            type: object
            additionalProperties: false
            properties:
              enabled: {type: boolean}
              roleARN: {type: string}
              audience: {type: string, minLength: 1}
      azure:
        type: object
        additionalProperties: false
        properties:
          secretName: {$ref: "#/definitions/text"}
          container: {$ref: "#/definitions/text"}
          accountName: {$ref: "#/definitions/text"}
          endpoint: {type: string, pattern: "^(https?://.+)?$"}
          workloadIdentity:
            type: object
            additionalProperties: false
            properties:
              enabled: {type: boolean}
              clientID: {type: string}
      gcs:
        type: object
        additionalProperties: false
        properties:
          secretName: {$ref: "#/definitions/text"}
          bucket: {$ref: "#/definitions/text"}
  multitenancy: {type: boolean}
  tls:
    type: object
    additionalProperties: false
    properties:
      secretName: {$ref: "#/definitions/text"}
      certManager:
        type: object
        additionalProperties: false
        properties: {issuerRef: {$ref: "#/definitions/issuer"}}
  ring:
    type: object
    additionalProperties: false
    properties:
      keySecret:
        type: object
        additionalProperties: false
        properties: {name: {$ref: "#/definitions/text"}, key: {type: [string, number], minLength: 1}}
  pods:
    allOf: [{$ref: "#/definitions/pods"}]
    additionalProperties: false
    properties: &pods
      annotations: true
      labels: true
      env: true
      envFrom: true
      args: true
      volumes: true
      volumeMounts: true
      initContainers: true
      sidecars: true
      nodeSelector: true
      tolerations: true
      affinity: true
      priorityClassName: true
      topologySpreadConstraints: true
      podSecurityContext: true
      securityContext: true
  distributor:
    allOf: [{$ref: "#/definitions/component"}]
    additionalProperties: false
    properties: &open
      <<: &door
        <<: &stateless
          <<: &component
            <<: *pods
            replicas: true
            resources: true
            config: true
            terminationGracePeriodSeconds: true
            podDisruptionBudget: true
          autoscaling: {$ref: "#/definitions/autoscaling"}
        service: {$ref: "#/definitions/service"}
      publishWithoutLogin: {type: boolean}
  frontend:
    allOf: [{$ref: "#/definitions/component"}]
    additionalProperties: false
    properties: *open
  querier:
    allOf: [{$ref: "#/definitions/component"}]
    additionalProperties: false
    properties: *stateless
  compactor:
    allOf: [{$ref: "#/definitions/component"}]
    additionalProperties: false
    properties: *stateless
  ingester:
    allOf: [{$ref: "#/definitions/component"}]
    additionalProperties: false
    properties:
      <<: *component
      persistence: {$ref: "#/definitions/persistence"}
      zones:
        type: array
        minItems: 1
        items:
          type: object
          required: [name]
          additionalProperties: false
          properties:
            name: {type: [string, number], minimum: 0, pattern: "^[a-zA-Z0-9]([a-zA-Z0-9_.-]{0,61}[a-zA-Z0-9])?$"}   # a label's value
            nodeSelector: {$ref: "#/definitions/texts"}
  rollout:
    type: object
    additionalProperties: false
    properties: {enabled: {type: boolean}, image: {type: string}, resources: {$ref: "#/definitions/component/properties/resources"}}
  single:
    allOf: [{$ref: "#/definitions/component"}]
    additionalProperties: false
    properties:
      <<: *pods
      resources: true
      config: true
      terminationGracePeriodSeconds: true
      persistence: {$ref: "#/definitions/persistence"}
  gateway:
    allOf: [{$ref: "#/definitions/component"}]
    additionalProperties: false
    properties:
      <<: *door
      enabled: {type: boolean}
      secretName: {$ref: "#/definitions/text"}
      authDelegator: {type: boolean}
      tenants:
        type: array
        items: {type: object, required: [name]}
      rbac:
        type: object
        additionalProperties: false
        properties:
          roles: {$ref: "#/definitions/objects"}
          roleBindings: {$ref: "#/definitions/objects"}
      tls:
        type: object
        additionalProperties: false
        properties:
          secretName: {$ref: "#/definitions/text"}
          openshift: {type: boolean}
          certManager:
            type: object
            additionalProperties: false
            properties: {issuerRef: {$ref: "#/definitions/issuer"}, dnsNames: {$ref: "#/definitions/lines"}}
  keda:
    type: object
    additionalProperties: false
    properties: {enabled: {type: boolean}, prometheus: {type: string, pattern: "^(https?://.+)?$"}}
  serviceAccount:
    type: object
    additionalProperties: false
    properties: {create: {type: boolean}, name: {type: string}, annotations: {$ref: "#/definitions/texts"}}
  ingress:
    type: object
    additionalProperties: false
    properties:
      enabled: {type: boolean}
      className: {$ref: "#/definitions/text"}
      annotations: {$ref: "#/definitions/texts"}
      host: {type: string}
      tlsSecretName: {$ref: "#/definitions/text"}
  httpRoute:
    type: object
    additionalProperties: false
    properties:
      enabled: {type: boolean}
      annotations: {$ref: "#/definitions/texts"}
      parentRefs: {$ref: "#/definitions/objects"}
      hostnames: {$ref: "#/definitions/lines"}
      caConfigMap: {$ref: "#/definitions/text"}
  route:
    type: object
    additionalProperties: false
    properties: {enabled: {type: boolean}, host: {type: string}, annotations: {$ref: "#/definitions/texts"}}
  openshiftConsole:
    type: object
    additionalProperties: false
    properties: {enabled: {type: boolean}, tenants: {type: array, items: {type: string}}}
  networkPolicy:
    type: object
    additionalProperties: false
    properties:
      enabled: {type: [boolean, "null"]}
      clients: {$ref: "#/definitions/objects"}
      senders: {$ref: "#/definitions/objects"}
      queryWithoutLogin: {$ref: "#/definitions/objects"}
      monitoring: {$ref: "#/definitions/objects"}
  monitoring:
    type: object
    additionalProperties: false
    properties:
      serviceMonitor:
        type: object
        additionalProperties: false
        properties: {enabled: {type: boolean}, interval: {type: string, pattern: "^([0-9]+(ms|s|m|h|d|w|y))+$"}, labels: {$ref: "#/definitions/texts"}}
      rules:
        type: object
        additionalProperties: false
        properties: {enabled: {type: boolean}, labels: {$ref: "#/definitions/texts"}}
      dashboards:
        type: object
        additionalProperties: false
        properties: {enabled: {type: boolean}, labels: {$ref: "#/definitions/texts"}, annotations: {$ref: "#/definitions/texts"}}
      datasource:
        type: object
        additionalProperties: false
        properties: {enabled: {type: boolean}, labels: {$ref: "#/definitions/texts"}, tenant: {$ref: "#/definitions/text"}}
  extraObjects:
    type: array
    items: {type: [object, string]}
definitions:
  text: {type: [string, number]}   # _values.tpl turns a number of --set into text, and asks for quotes in a file
  texts: {type: object, additionalProperties: {$ref: "#/definitions/text"}}
  lines: {type: array, items: {type: string}}
  objects: {type: array, items: {type: object}}
  quantity: {type: [string, number], pattern: "^[0-9.]+(m|k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$"}
  issuer:
    type: object
    additionalProperties: false
    properties: {name: {type: string, minLength: 1}, kind: {type: string}, group: {type: string}}
  pods:
    type: object
    properties:
      annotations: {$ref: "#/definitions/texts"}
      labels: {$ref: "#/definitions/texts"}
      env: {$ref: "#/definitions/objects"}
      envFrom: {$ref: "#/definitions/objects"}
      args: {$ref: "#/definitions/lines"}
      volumes: {$ref: "#/definitions/objects"}
      volumeMounts: {$ref: "#/definitions/objects"}
      initContainers: {$ref: "#/definitions/objects"}
      sidecars: {$ref: "#/definitions/objects"}
      nodeSelector: {$ref: "#/definitions/texts"}
      tolerations: {$ref: "#/definitions/objects"}
      affinity: {type: object}
      priorityClassName: {$ref: "#/definitions/text"}
      topologySpreadConstraints: {$ref: "#/definitions/objects"}
      podSecurityContext: {type: object}
      securityContext: {type: object}
  component:
    allOf: [{$ref: "#/definitions/pods"}]
    properties:
      replicas: {type: integer, minimum: 0}
      config: {$ref: "#/definitions/config"}
      terminationGracePeriodSeconds: {type: integer, minimum: 1}
      podDisruptionBudget:
        type: object
        maxProperties: 1
        additionalProperties: false
        properties: {minAvailable: {type: [integer, string]}, maxUnavailable: {type: [integer, string]}}
      resources:
        type: object
        additionalProperties: false
        properties:
          requests: {type: object, additionalProperties: {$ref: "#/definitions/quantity"}}
          limits: {type: object, additionalProperties: {$ref: "#/definitions/quantity"}}
          claims: {$ref: "#/definitions/objects"}
  autoscaling:
    type: object
    additionalProperties: false
    properties:
      enabled: {type: boolean}
      minReplicas: {type: integer, minimum: 1}
      maxReplicas: {type: integer, minimum: 1}
      cpu: {type: integer, minimum: 1}
      metrics: {$ref: "#/definitions/objects"}
      behavior: {type: object}
  service:
    type: object
    additionalProperties: false
    properties:
      type: {enum: [ClusterIP, NodePort, LoadBalancer]}
      annotations: {$ref: "#/definitions/texts"}
      loadBalancerClass: {type: string}
      loadBalancerSourceRanges: {$ref: "#/definitions/lines"}
      trafficDistribution: {enum: [PreferClose, PreferSameZone, PreferSameNode]}
  persistence:
    type: object
    additionalProperties: false
    properties:
      size: {$ref: "#/definitions/quantity"}
      storageClassName: {$ref: "#/definitions/text"}
      annotations: {$ref: "#/definitions/texts"}
      retention:
        type: object
        additionalProperties: false
        properties: {whenDeleted: {enum: [Retain, Delete]}, whenScaled: {enum: [Retain, Delete]}}
