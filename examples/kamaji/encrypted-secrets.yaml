# A control plane on the DataStore tenant-a, with its Secrets encrypted at rest.
# First create the Secret encryption-keys in its namespace: see docs/guides/encrypt-secrets.md.
apiVersion: kamaji.clastix.io/v1alpha1
kind: TenantControlPlane
metadata:
  name: kubernetes
spec:
  dataStore: tenant-a
  kubernetes: {version: v1.34.3, kubelet: {}}
  networkProfile: {port: 6443}
  controlPlane:
    service: {serviceType: ClusterIP}
    deployment:
      replicas: 1
      # Kamaji's default period of ten seconds makes each start, and so the outage of each restore, several seconds longer.
      probes:
        startup: {periodSeconds: 1, failureThreshold: 120}
        readiness: {periodSeconds: 1, failureThreshold: 30}
      # These three fields turn the encryption on.
      extraArgs:
        apiServer:
          - --encryption-provider-config=/etc/kubernetes/encryption/config.yaml
      additionalVolumes:
        - name: encryption
          secret: {secretName: encryption-keys}
      additionalVolumeMounts:
        apiServer:
          - {name: encryption, mountPath: /etc/kubernetes/encryption, readOnly: true}
