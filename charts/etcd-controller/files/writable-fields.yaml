# The fields that the policy etcd-controller-writes lets the controller and the writer change, for each of its targets.
# A final * matches any text. Keep a field for as long as the previous release writes it.
# Every target may also get new labels and annotations without a prefix, or with one of writePolicy.metadataPrefixes.
# On control planes and HelmReleases, those annotations may also change their values.

# Objects of other programs. The controller may also add and remove finalizers that start with cozy-etcd.io/.
helmreleases:
  - spec.suspend
  - metadata.annotations.cozy-etcd.io/*
tenantcontrolplanes:
  - spec.controlPlane.deployment.replicas
  - metadata.annotations.kamaji.clastix.io/paused
  - metadata.annotations.cozy-etcd.io/*
# The subresource scale of a control plane's Deployment.
deployments:
  - spec.replicas
services:
  - spec.publishNotReadyAddresses
kamajicontrolplanes:
  - metadata.annotations.cluster.x-k8s.io/paused
  - metadata.annotations.cozy-etcd.io/*
namespaces:
  - metadata.annotations.fence.cozy-etcd.io/*
  - metadata.annotations.restoring.cozy-etcd.io/*
certificates:
  - spec.dnsNames
persistentvolumes:
  - spec.persistentVolumeReclaimPolicy
  - metadata.labels.cozy-etcd.io/*
  - metadata.annotations.cozy-etcd.io/*
persistentvolumeclaims:
  - spec.resources.requests
  # Cozystack's lineage webhook adds these labels in any update of a claim, a Pod or a Secret that lacks them.
  - metadata.labels.apps.cozystack.io/application.*
  - metadata.labels.internal.cozystack.io/*
pods:
  - metadata.ownerReferences
  - metadata.labels.apps.cozystack.io/application.*
  - metadata.labels.internal.cozystack.io/*
rootPassword:
  - data.password
  - data.next-password
  - data.password-until-*
  - metadata.annotations.cozy-etcd.io/*
  - metadata.labels.apps.cozystack.io/application.*
  - metadata.labels.internal.cozystack.io/*

# Objects that the controller creates. Admission may give them any metadata. Their keys are fixed, because Helm and other
# programs find their own Secrets and ConfigMaps by labels, and act on the content.
report:
  - metadata.*
  - data.report.json
  - data.report.txt
storeCA:
  - metadata.*
  - data.ca-bundle.crt
ownSecret:
  - metadata.*
  - data.AWS_ACCESS_KEY_ID
  - data.AWS_SECRET_ACCESS_KEY
  - data.key.pem
identity:
  - metadata.*
  - data.identity.json
clusterKey:
  - metadata.*
  - data.ca.crt
  - data.ca.key
  - data.tls.crt
  - data.tls.key
  - data.sa.key
  - data.sa.pub
  - data.token
  - data.clusterId
  - data.clusterSecret
  - data.bootstrapToken
  - data.bootstrapTokenId
  - data.bootstrapTokenSecret
sharedCredentials:
  - metadata.*
  - data.AWS_ACCESS_KEY_ID
  - data.AWS_SECRET_ACCESS_KEY
  - data.accessKey
  - data.secretKey
  - data.endpoint
  - data.forcePathStyle
  - data.bucketName
  - data.region
  - data.cloud
  - data.blob_credentials.json
dedicatedCredentials:
  - metadata.*
  - data.AWS_ACCESS_KEY_ID
  - data.AWS_SECRET_ACCESS_KEY

# The claims on which a restore stages its snapshots, and their volumes.
temporaryClaim:
  - metadata.ownerReferences
  - metadata.labels.apps.cozystack.io/application.*
  - metadata.labels.internal.cozystack.io/*
temporaryVolume:
  - spec.persistentVolumeReclaimPolicy

# The writer's only target.
changeLogHead:
  - metadata.labels.*
  - metadata.annotations.*
  - data.logs
