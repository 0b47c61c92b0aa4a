# Values of the trial chart: one release called etcd with a tenant's etcd and the controller.
# Platforms install the two charts separately.
#
# @accept etcd-controller Values for charts/etcd-controller.
# @accept etcd Values for charts/etcd.
# @accept global Helm's global values.
# @accept x-* Keys that start with x- can hold YAML anchors; ignored.

# Which of the two charts to install.
# @required
install:
  # charts/etcd, a tenant's etcd.
  # @required
  etcd: true
  # charts/etcd-controller, one per Kubernetes cluster.
  # @required
  controller: true
  # Do not change it. It is missing from values that were reused from an older version of the chart, and so reveals them.
  currentDefaults: true
