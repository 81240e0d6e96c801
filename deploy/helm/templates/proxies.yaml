{{- if eq .Values.role "site" }}
{{- $name := printf "%s-proxy" .Release.Name }}
{{- $labels := include "obstandby.labels" (list . "proxy") }}
{{- $proxy := .Values.proxy }}
{{- $env := dict "OBSTANDBY_PROXY_SQL_HOST" "0.0.0.0" "OBSTANDBY_PROXY_LIBSQL_HOST" "0.0.0.0" }}
{{- if $proxy.tlsSecret }}
  {{- range list "SQL" "LIBSQL" }}
    {{- $_ := set $env (printf "OBSTANDBY_PROXY_%s_TLS_CERT_FILE" .) "/etc/obstandby/tls.crt" }}
    {{- $_ := set $env (printf "OBSTANDBY_PROXY_%s_TLS_KEY_FILE" .) "/etc/obstandby/tls.key" }}
  {{- end }}
{{- else if $proxy.allowPlaintext }}
  {{- range list "SQL" "LIBSQL" }}
    {{- $_ := set $env (printf "OBSTANDBY_PROXY_%s_ALLOW_PLAINTEXT" .) "true" }}
  {{- end }}
{{- else }}
  {{- fail "set proxy.tlsSecret, or proxy.allowPlaintext=true to serve clients without TLS" }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  type: {{ $proxy.serviceType }}
  selector: {{ $labels }}
  ports:
    - { name: sql, port: 2883 }
    - { name: libsql, port: 2891 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $labels }}
---
# A proxy keeps the sites' credentials in its volume, so that it can restart while its own site is down.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $proxy.replicas }}
  podManagementPolicy: Parallel
  # The Job of restart.yaml replaces the pods, after the servers.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "obstandby.pod" (list . "proxy") | nindent 6 }}
      automountServiceAccountToken: false
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
      initContainers:
        # Only this container sees the admin token.
        - name: join
          {{- include "obstandby.container" . | nindent 10 }}
          {{- $site := printf "%s.%s.svc:2886" .Release.Name .Release.Namespace }}
          {{- include "obstandby.settings" (list (dict "SITE" $site) $proxy) | nindent 10 }}
          command: [sh, -c, {{ .Files.Get "scripts/proxy.sh" | quote }}]
          volumeMounts:
            - { name: data, mountPath: /var/lib/obstandby }
            - { name: token, mountPath: /etc/obstandby, readOnly: true }
      containers:
        - name: proxy
          {{- include "obstandby.container" . | nindent 10 }}
          {{- include "obstandby.settings" (list $env $proxy) | nindent 10 }}
          args: [proxy, run]
          readinessProbe:
            tcpSocket: { port: 2883 }
            periodSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /var/lib/obstandby }
            - { name: tmp, mountPath: /tmp }
            {{- if $proxy.tlsSecret }}
            - { name: tls, mountPath: /etc/obstandby, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: token
          projected:
            sources:
              - secret:
                  name: {{ include "obstandby.secret" . }}
                  items: [{ key: admin-token, path: admin-token }, { key: tls.crt, path: tls.crt }]
              {{- with .Values.invitationSecret }}
              - secret: { name: {{ . }}, optional: true }
              {{- end }}
        {{- with $proxy.tlsSecret }}
        - { name: tls, secret: { secretName: {{ . }} } }
        {{- end }}
  {{- include "obstandby.volume" (list . "1Gi") | nindent 2 }}
{{- end }}
