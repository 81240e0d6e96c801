{{- if and (eq .Values.role "site") (not .Values.existingSecret) }}
{{- $name := include "obstandby.secret" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  # It outlasts the release, as the volumes do.
  annotations: { helm.sh/resource-policy: keep }
{{- with lookup "v1" "Secret" .Release.Namespace $name }}
data: {{ toJson .data }}
{{- else }}
data:
  cluster-secret: {{ print "obtls_" (randAlphaNum 48) | b64enc }}
  sys-password: {{ randAlphaNum 32 | b64enc }}
  admin-token: {{ randAlphaNum 64 | b64enc }}
{{- end }}
{{- end }}
