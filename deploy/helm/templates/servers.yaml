{{- if eq .Values.role "site" }}
{{- $name := .Release.Name }}
{{- $labels := include "obstandby.labels" (list . "server") }}
{{- $domain := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $archive := .Values.archive }}
{{- $env := dict
  "SERVERS" (printf "%[1]s-0.%[2]s:2885,%[1]s-1.%[2]s:2885,%[1]s-2.%[2]s:2885" $name $domain)
  "OBSTANDBY_CLUSTER_NAME" $name
  "OBSTANDBY_ZONE" "$(POD)"
  "OBSTANDBY_CLUSTER_HOST" "0.0.0.0"
  "OBSTANDBY_CLUSTER_ADVERTISE" (printf "$(POD).%s:2885" $domain)
  "OBSTANDBY_CLUSTER_SECRET_FILE" "/run/obstandby/cluster-secret"
  "OBSTANDBY_PEER_HOST" "0.0.0.0"
  "OBSTANDBY_SQL_HOST" "127.0.0.1"
  "OBSTANDBY_HTTP_HOST" "0.0.0.0"
  "OBSTANDBY_HTTP_TLS_CERT_FILE" "/etc/obstandby/tls.crt"
  "OBSTANDBY_HTTP_TLS_KEY_FILE" "/etc/obstandby/tls.key"
  "OBSTANDBY_SYS_PASSWORD_FILE" "/etc/obstandby/sys-password" }}
{{- with $archive.location }}
  {{- $key := print (contains "?" . | ternary "&" "?") "key_file=/etc/obstandby/archive.key" }}
  {{- $_ := set $env "OBSTANDBY_ARCHIVE_LOCATION" (print . (ternary $key "" $archive.encrypted)) }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  clusterIP: None
  # Servers must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - { name: peer, port: 2882 }
    - { name: cluster, port: 2885 }
    - { name: https, port: 2886 }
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
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}
  replicas: 3
  podManagementPolicy: Parallel
  # The Job of restart.yaml replaces the pods.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      {{- with .Values.server.podAnnotations }}
      annotations: {{ include "obstandby.strings" . }}
      {{- end }}
    spec:
      {{- include "obstandby.pod" (list . "server") | nindent 6 }}
      {{- with .Values.server.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ .Values.server.topologyKey }}
              labelSelector:
                matchLabels: {{ $labels }}
      containers:
        - name: server
          {{- include "obstandby.container" . | nindent 10 }}
          {{- include "obstandby.settings" (list $env .Values.server) | nindent 10 }}
          command: [sh, -c, {{ .Files.Get "scripts/server.sh" | quote }}]
          {{- with $archive.secret }}
          envFrom:
            - secretRef: { name: {{ . }} }
          {{- end }}
          # The HTTP port opens after recovery, which may take long.
          startupProbe:
            httpGet: { scheme: HTTPS, path: /health, port: 2886 }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: { scheme: HTTPS, path: /health, port: 2886 }
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready means that this server's replicas vote and have caught up, so that another server may stop.
          readinessProbe:
            httpGet: { scheme: HTTPS, path: /caught-up, port: 2886 }
            timeoutSeconds: 10
            failureThreshold: 1
          volumeMounts:
            - { name: data, mountPath: /var/lib/obstandby }
            - { name: run, mountPath: /run/obstandby }
            - { name: tmp, mountPath: /tmp }
            - { name: secrets, mountPath: /etc/obstandby, readOnly: true }
      volumes:
        - { name: run, emptyDir: { medium: Memory } }
        - { name: tmp, emptyDir: {} }
        - name: secrets
          projected:
            # Mode 0440
            defaultMode: 288
            sources:
              - secret:
                  name: {{ include "obstandby.secret" . }}
              {{- with .Values.invitationSecret }}
              - secret: { name: {{ . }}, optional: true }
              {{- end }}
              {{- if $archive.encrypted }}
              - secret:
                  name: {{ required "archive.encrypted requires archive.secret" $archive.secret }}
                  items: [{ key: ARCHIVE_KEY, path: archive.key }]
              {{- end }}
  {{- include "obstandby.volume" (list . .Values.server.storage) | nindent 2 }}
{{- else if ne .Values.role "observer" }}
{{- fail "role must be site or observer" }}
{{- end }}
