{{- if and (eq .Values.role "site") (not .Values.existingSecret) }}
{{- $name := include "obstandby.secret" . }}
{{- $domain := printf "%s.%s.svc" .Release.Name .Release.Namespace }}
{{- $tls := genSelfSignedCert .Release.Name (list "127.0.0.1") (list $domain (print "*." $domain)) 3650 }}
{{- $new := dict
  "cluster-secret" (print "obtls_" (randAlphaNum 48))
  "sys-password" (randAlphaNum 32)
  "admin-token" (randAlphaNum 64)
  "tls.crt" $tls.Cert
  "tls.key" $tls.Key }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  # It outlasts the release, as the volumes do.
  annotations: { helm.sh/resource-policy: keep }
data:
  {{- range $key, $value := $new }}
  {{ $key }}: {{ get $stored $key | default (b64enc $value) }}
  {{- end }}
{{- end }}
