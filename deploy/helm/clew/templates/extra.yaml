{{- include "clew.normalize" . }}
{{- range .Values.extraObjects }}
---
{{ include "clew.extraObject" (dict "root" $ "object" .) }}
{{- end }}
