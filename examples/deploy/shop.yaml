# shop.yaml - a project of `engset new shop --template http` as a cluster of three nodes in Kubernetes.
# docs/operations/deploy.md has the commands that make its secret. For entities, start from the template `entities`.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
spec:
  replicas: 3
  serviceName: nodes
  # No node waits for another one to be ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      # Kubernetes would add variables that begin with SHOP_.
      enableServiceLinks: false
      # The pause below, ES_STOP_MS (30 s), and a little.
      terminationGracePeriodSeconds: 40
      # The node reads the secret through this group.
      securityContext: {runAsNonRoot: true, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: shop
          image: shop:1
          args: ["--name", "shop@$(POD_NAME).nodes", "--listen", "0.0.0.0",
                 "--peer", "shop@shop-0.nodes", "--peer", "shop@shop-1.nodes", "--peer", "shop@shop-2.nodes",
                 "--cookie-file", "/secret/cookie", "--certs", "/secret"]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: SHOP_DATABASE_FILE, value: /secret/database}
            - {name: ES_LOG, value: json}
          ports:
            - containerPort: 8080
          startupProbe:
            httpGet: {path: /live, port: 8080}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /live, port: 8080}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /health, port: 8080}
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            # Requests may still come for a moment after a pod was told to end.
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: "2", memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        # Crash dumps: they outlive the container, not the pod.
        - {name: data, emptyDir: {}}
        - name: secret
          secret:
            secretName: shop
            defaultMode: 0400
            # The key of a secret cannot have the @ of a node's name.
            items:
              - {key: cookie, path: cookie}
              - {key: database, path: database}
              - {key: ca.pem, path: ca.pem}
              - {key: 0.pem, path: shop@shop-0.nodes.pem}
              - {key: 0.key, path: shop@shop-0.nodes.key}
              - {key: 1.pem, path: shop@shop-1.nodes.pem}
              - {key: 1.key, path: shop@shop-1.nodes.key}
              - {key: 2.pem, path: shop@shop-2.nodes.pem}
              - {key: 2.key, path: shop@shop-2.nodes.key}
---
# Gives each pod its name, such as shop-0.nodes, also while it is not ready.
apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: shop}
---
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: {app: shop}
  ports:
    - {port: 80, targetPort: 8080}
