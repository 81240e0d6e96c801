{{- if eq .Values.role "observer" }}
{{- $name := .Release.Name }}
{{- $labels := include "obstandby.labels" (list . "observer") }}
{{- $env := dict
  "HOST" (.Values.observer.host | default (printf "%s.%s.svc" $name .Release.Namespace))
  "OBSTANDBY_OBSERVER_LISTEN_HOST" "0.0.0.0" }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  type: {{ .Values.observer.serviceType }}
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - { name: sites, port: 2889 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}
  replicas: 1
  # Otherwise an update would not replace a pod that is not ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "obstandby.pod" (list . "observer") | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: observer
          {{- include "obstandby.container" . | nindent 10 }}
          {{- include "obstandby.settings" (list $env .Values.observer) | nindent 10 }}
          command:
            - sh
            - -c
            - |
              [ -e /etc/obstandby/invitation ] || exec obstandby observer
              exec obstandby join --host "$HOST" --wait 5m --invitation-file /etc/obstandby/invitation
          startupProbe:
            exec: { command: [test, -e, data/invitation.accepted] }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          readinessProbe:
            tcpSocket: { port: 2889 }
          volumeMounts:
            - { name: data, mountPath: /var/lib/obstandby }
            - { name: invitation, mountPath: /etc/obstandby, readOnly: true }
      volumes:
        - name: invitation
          secret:
            secretName: {{ required "an observer requires invitationSecret" .Values.invitationSecret }}
            optional: true
  {{- include "obstandby.volume" (list . "1Gi") | nindent 2 }}
{{- end }}
