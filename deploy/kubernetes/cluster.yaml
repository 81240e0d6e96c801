apiVersion: v1
kind: Service
metadata:
  name: obstandby
spec:
  clusterIP: None
  # Servers must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: obstandby
  ports:
    - { name: sql, port: 2881 }
    - { name: peer, port: 2882 }
    - { name: cluster, port: 2885 }
    - { name: http, port: 2886 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: obstandby
spec:
  # Two of three are a majority.
  maxUnavailable: 1
  # Otherwise no pod could be evicted while none is ready, not even for the change that repairs them.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: obstandby
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: obstandby
spec:
  serviceName: obstandby
  replicas: 3
  # No server is ready before all three have been bootstrapped.
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and would stop a second server while one is down. Use restart.sh.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: obstandby
  template:
    metadata:
      labels:
        app.kubernetes.io/name: obstandby
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        # Otherwise every start makes the private files readable for the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: obstandby
      initContainers:
        # A mounted secret is readable for the group, and a server refuses such a cluster secret.
        - name: secret
          image: obstandby
          command: [install, -m, "600", /etc/obstandby/cluster-secret, /run/obstandby/cluster-secret]
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - { name: secrets, mountPath: /etc/obstandby, readOnly: true }
            - { name: run, mountPath: /run/obstandby }
      containers:
        - name: server
          image: obstandby
          args: [server]
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - { name: OBSTANDBY_CLUSTER_NAME, value: $(NAMESPACE) }
            # Each pod has a node of its own, so it is a zone, and a tenant gets a replica on each.
            - { name: OBSTANDBY_ZONE, value: $(POD) }
            - { name: OBSTANDBY_CLUSTER_HOST, value: 0.0.0.0 }
            - { name: OBSTANDBY_CLUSTER_ADVERTISE, value: "$(POD).obstandby.$(NAMESPACE).svc:2885" }
            - { name: OBSTANDBY_CLUSTER_SECRET_FILE, value: /run/obstandby/cluster-secret }
            - { name: OBSTANDBY_PEER_HOST, value: 0.0.0.0 }
            - { name: OBSTANDBY_SQL_HOST, value: 0.0.0.0 }
            - { name: OBSTANDBY_SQL_TLS_CERT_FILE, value: /etc/obstandby/tls.crt }
            - { name: OBSTANDBY_SQL_TLS_KEY_FILE, value: /etc/obstandby/tls.key }
            - { name: OBSTANDBY_HTTP_HOST, value: 0.0.0.0 }
            - { name: OBSTANDBY_HTTP_TLS_CERT_FILE, value: /etc/obstandby/tls.crt }
            - { name: OBSTANDBY_HTTP_TLS_KEY_FILE, value: /etc/obstandby/tls.key }
            - { name: OBSTANDBY_SYS_PASSWORD_FILE, value: /etc/obstandby/sys-password }
          envFrom:
            # kustomization.yaml makes it from production.env. A variable in env overrides it.
            - configMapRef: { name: obstandby-settings }
            # For OBSTANDBY_ARCHIVE_LOCATION and the AWS_* variables. Without an archive there are no backups.
            - secretRef: { name: obstandby-archive, optional: true }
          ports:
            - { name: sql, containerPort: 2881 }
            - { name: peer, containerPort: 2882 }
            - { name: cluster, containerPort: 2885 }
            - { name: http, containerPort: 2886 }
          # The HTTP port opens after recovery, which may take long.
          startupProbe:
            httpGet: { scheme: HTTPS, path: /health, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: { scheme: HTTPS, path: /health, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready means that this server's replicas vote and have caught up, so that another server may stop.
          readinessProbe:
            httpGet: { scheme: HTTPS, path: /caught-up, port: http }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 1
          # No CPU limit: a throttled server misses its leases.
          resources:
            requests: { cpu: "1", memory: 1Gi }
          securityContext: *restricted
          volumeMounts:
            - { name: data, mountPath: /var/lib/obstandby }
            - { name: secrets, mountPath: /etc/obstandby, readOnly: true }
            - { name: run, mountPath: /run/obstandby, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secrets
          # 288 is mode 0440. YAML versions disagree about octal numbers.
          secret: { secretName: obstandby, defaultMode: 288 }
        - name: run
          emptyDir: { medium: Memory }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
