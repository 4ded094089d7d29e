# Runs three d-engine nodes on Kubernetes 1.32 or newer. docs/deploy-a-cluster.md explains what to prepare and what to change.
apiVersion: v1
kind: Service
metadata:
  name: d-engine
  namespace: d-engine
  labels: { app.kubernetes.io/name: d-engine }
spec:
  clusterIP: None
  # The members must find each other before any of them can become ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: d-engine }
  ports:
    - { name: grpc, port: 9081 }
    - { name: admin, port: 9091 }
---
# Clients connect to this service. They learn the addresses of all members from the node that responds.
apiVersion: v1
kind: Service
metadata:
  name: d-engine-client
  namespace: d-engine
  labels: { app.kubernetes.io/name: d-engine }
spec:
  selector: { app.kubernetes.io/name: d-engine }
  ports:
    - { name: grpc, port: 9081 }
---
# Evict only one pod at a time, so that the other two still form a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: d-engine
  namespace: d-engine
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: d-engine }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: d-engine
  namespace: d-engine
  labels: { app.kubernetes.io/name: d-engine }
spec:
  serviceName: d-engine
  replicas: 3
  # Name the pods d-engine-1 to d-engine-3, so that each pod's number is its node id.
  ordinals: { start: 1 }
  # Start all pods together, because the first pod cannot become ready alone. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  # Give a restarted node time to catch up before the next pod is stopped.
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: d-engine }
  template:
    metadata:
      labels: { app.kubernetes.io/name: d-engine }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: d-engine }
      # On SIGTERM, a node hands over its leadership and finishes its calls (close_timeout_ms, 5 s by default).
      # It needs no preStop hook.
      terminationGracePeriodSeconds: 30
      containers:
        - name: d-engine
          image: d-engine:0.7.0
          args: [start, --log-level, info]
          env:
            # All pods use this value, at every start. Each pod derives its node id from its name.
            # The range names only the initial members. Do not change it when you raise replicas: new pods join anyway.
            # Members and clients connect to these names, so the certificate must be valid for *.d-engine.d-engine.svc.
            - name: D_ENGINE__CLUSTER__INITIAL_CLUSTER
              value: d-engine-{1..3}.d-engine.d-engine.svc:9081
            # A pod that has lost its volume rejoins automatically, once the old member has been silent for ten minutes.
            # Keep this time longer than the reboot of a machine.
            - { name: D_ENGINE__CLUSTER__REPLACE_AFTER_MS, value: "600000" }
            # Kubernetes 1.35 and newer put this label on pods. With an older Kubernetes, the zone is empty.
            - name: D_ENGINE__CLUSTER__ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - { name: D_ENGINE__SERVER__ADMIN_LISTEN_ADDRESS, value: "[::]:9091" }
            # Use a subdirectory, because the root of a volume may contain lost+found.
            - { name: D_ENGINE__SERVER__DATA_DIR, value: /var/lib/d-engine/data }
            - { name: D_ENGINE__TLS__CERT, value: /etc/d-engine/tls/tls.crt }
            - { name: D_ENGINE__TLS__KEY, value: /etc/d-engine/tls/tls.key }
            - { name: D_ENGINE__TLS__CA, value: /etc/d-engine/tls/ca.crt }
            - name: D_ENGINE__TLS__CLUSTER_SECRET
              valueFrom:
                secretKeyRef: { name: d-engine-secret, key: cluster-secret }
          ports:
            - { name: grpc, containerPort: 9081 }
            - { name: admin, containerPort: 9091 }
          # Allow half an hour for the start. The port opens only after the node has read its log, or after the cluster
          # has accepted a pod with an empty volume.
          startupProbe:
            httpGet: { path: /health/live, port: admin }
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: { path: /health/live, port: admin }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: { path: /health/ready, port: admin }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: { cpu: "1", memory: 1Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/d-engine }
            - { name: tls, mountPath: /etc/d-engine/tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: d-engine-tls, defaultMode: 288 } # 0440
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
