{{- if eq .Values.role "site" }}
{{- $site := .Release.Name }}
{{- $name := printf "%s-restart" $site }}
{{- $pods := list }}
{{- range until 3 }}{{ $pods = append $pods (printf "%s-%d" $site .) }}{{ end }}
{{- range until (int .Values.proxy.replicas) }}{{ $pods = append $pods (printf "%s-proxy-%d" $site .) }}{{ end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get] }
  - { apiGroups: [""], resources: [pods], verbs: [list] }
  - { apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }} }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  annotations:
    # After an install it only waits for the pods, which --wait does not do with OnDelete.
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  activeDeadlineSeconds: 7200
  template:
    spec:
      {{- include "obstandby.pod" (list . "server") | nindent 6 }}
      serviceAccountName: {{ $name }}
      restartPolicy: OnFailure
      # The Job of a failed upgrade must not run beside that of the next.
      terminationGracePeriodSeconds: 1
      containers:
        - name: restart
          {{- include "obstandby.container" . | nindent 10 }}
          command: [node, --input-type=module, --eval, {{ .Files.Get "scripts/restart.mjs" | quote }}]
          resources:
            requests: { cpu: 50m, memory: 64Mi }
          env:
            - { name: STATEFUL_SETS, value: {{ $site }} {{ $site }}-proxy }
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
{{- end }}
