{{- /* The OpenShift console finds backends by the Tempo operator's resources. The operator skips an
       unmanaged one. services.yaml has the Service that the console then calls. */}}
{{- include "clew.normalize" . }}
{{- if (.Values.openshiftConsole).enabled }}
apiVersion: tempo.grafana.com/v1alpha1
kind: TempoMonolithic
metadata:
  name: {{ include "clew.fullname" . }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
spec:
  management: Unmanaged
  multitenancy:
    enabled: true
    mode: openshift
    authentication:
      {{- range include "clew.consoleTenants" . | fromYamlArray }}
      - {tenantName: {{ quote . }}, tenantId: {{ quote . }}}
      {{- end }}
{{- end }}
