apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web, namespace: shop, labels: {app: web}}
data: {greeting: "grüß dich\n", enabled: "yes"}
---
# The control plane has no nodes, so the image is never pulled.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop, labels: {app: web}}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: registry.example.com/web:1
          resources: {requests: {cpu: 100m, memory: 64Mi}}
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: web, namespace: shop, labels: {app: web}}
spec: {color: blue, sizes: [1, 2.5]}
