# Runs my_app in Kubernetes. README.md has the commands that create its Secret.
#
# The pods are interchangeable: each finds the others in PostgreSQL, and takes its share of the orders.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "my-app"
spec:
  # There is no `replicas`, so that `kubectl apply` does not overrule the autoscaler.
  strategy:
    # An old pod leaves only when a new one is ready.
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: "my-app"}
  template:
    metadata:
      labels: {app: "my-app"}
    spec:
      # Kubernetes would add variables that begin with MY_APP_, which are settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # The pause of preStop, ES_STOP_MS (30 s), and a margin.
      terminationGracePeriodSeconds: 40
      # The node reads the Secret through this group.
      securityContext: {runAsNonRoot: true, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: "my-app"}
      containers:
        - name: "my-app"
          image: "my-app:1"
          command: [pod, run]
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # IPv4 and IPv6. The probes and the Service use the family of the pod's address.
            - {name: MY_APP_LISTEN, value: "[::]:8080"}
            - {name: MY_APP_DATABASE_FILE, value: /secret/database}
            - {name: MY_APP_WEBHOOK_FILE, value: /secret/webhook}
            # With another kind of database the start then fails, instead of giving each pod its own orders.
            - {name: MY_APP_NODES, value: elastic}
            # A changed Secret reaches the pods within about two minutes. Both cookies are valid for ten.
            - {name: ES_COOKIE_ROTATION_S, value: "600"}
            - {name: ES_LOG, value: json}
          ports:
            - {name: http, containerPort: 8080}
          startupProbe:
            httpGet: {path: /live, port: http}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /live, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            # Requests still arrive until each load balancer has learned that the pod is leaving.
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {cpu: "2", memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            # Without subPath, which would never be updated.
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        # Crash dumps outlive the container, but not the pod.
        - {name: data, emptyDir: {}}
        - name: secret
          secret: {secretName: "my-app", defaultMode: 0400}
---
apiVersion: v1
kind: Service
metadata:
  name: "my-app"
spec:
  selector: {app: "my-app"}
  ports:
    - {name: http, port: 80, targetPort: http}
---
# Draining machines evicts one pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "my-app"
spec:
  maxUnavailable: 1
  # Without the database no pod is ready, and the budget would otherwise block each drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: "my-app"}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: "my-app"
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: "my-app"}
  minReplicas: 2
  # Each pod has 6 connections, and PostgreSQL allows 100 by default. For more pods, use a pooler.
  maxReplicas: 10
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: 70}
