# Three d-engine nodes on Kubernetes 1.32 or newer; docs/deployment.md says what to prepare and to adapt.
apiVersion: v1
kind: Service
metadata:
  name: d-engine
  namespace: d-engine
  labels: { app.kubernetes.io/name: d-engine }
spec:
  clusterIP: None
  # Members find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: d-engine }
  ports:
    - { name: grpc, port: 9081 }
    - { name: admin, port: 9091 }
---
# What clients are given; from there they learn of all members.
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
# Drained nodes go one by one: two of three are a majority.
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
  # Pods d-engine-1 to d-engine-3, so that the number of a pod is the id of its node.
  ordinals: { start: 1 }
  # The first is not ready before there is a majority. Updates go one by one all the same.
  podManagementPolicy: Parallel
  # Time for a restarted node to catch up before the next one goes.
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
      # At SIGTERM a leader hands over, then finishes what it accepted (close_timeout_ms, 5 s): no preStop.
      terminationGracePeriodSeconds: 30
      containers:
        - name: d-engine
          image: d-engine:0.4.0
          args: [start, --log-level, info]
          env:
            # The same for every pod, at the first start and at all later ones. A pod finds itself by its name. The
            # range names the first members; leave it when you raise replicas, and further pods join them.
            # The certificate must be valid for *.d-engine.d-engine.svc, with which members and clients connect.
            - name: D_ENGINE__CLUSTER__INITIAL_CLUSTER
              value: d-engine-{1..3}.d-engine.d-engine.svc:9081
            # A pod that lost its volume takes the place of its predecessor when that was silent for ten minutes, which
            # is longer than a machine takes to restart.
            - { name: D_ENGINE__CLUSTER__REPLACE_AFTER_MS, value: "600000" }
            # Kubernetes gives pods this label from version 1.35 on. Without it the zone is empty.
            - name: D_ENGINE__CLUSTER__ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - { name: D_ENGINE__SERVER__ADMIN_LISTEN_ADDRESS, value: "[::]:9091" }
            # Below the mount: the root of a volume may hold a lost+found.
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
          # The port opens when the log was read back, or an empty pod was taken in: up to half an hour.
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
