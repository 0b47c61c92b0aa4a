# From v1.8 on, Cozystack gives each Kubernetes application its own etcd, with a fixed version, memory, size and quota. Each edit
# of the application, and each platform upgrade, writes those values again. With these policies, Flux can only raise them, so what
# an administrator has raised on the EtcdCluster stays. A higher value of a later Cozystack still applies.
# Requires Kubernetes 1.36, or 1.34 with MutatingAdmissionPolicy enabled and v1beta1 below.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: keep-etcd-settings.cozy-etcd.io
spec:
  # After an error, the application's upgrade fails and is retried. With Ignore, it would lower the values.
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd-operator.cozystack.io]
        apiVersions: [v1alpha2]
        operations: [UPDATE]
        resources: [etcdclusters]
  matchConditions:
    - name: by-flux
      expression: request.userInfo.username.startsWith("system:serviceaccount:cozy-fluxcd:")
    - name: an-applications-own-etcd
      expression: |
        object.metadata.name.matches("^(kubernetes-.+|computeplane-cluster)-etcd$") &&
        object.metadata.name == object.metadata.?labels[?"helm.toolkit.fluxcd.io/name"].orValue("") + "-etcd" &&
        !object.metadata.?labels[?"helm.sh/chart"].hasValue()
  # In each mutation, the patch with "test" changes nothing.
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          isSemver(object.spec.version) && isSemver(oldObject.spec.version) &&
          semver(object.spec.version).isLessThan(semver(oldObject.spec.version)) ?
            [JSONPatch{op: "replace", path: "/spec/version", value: oldObject.spec.version}] :
            [JSONPatch{op: "test", path: "/kind", value: "EtcdCluster"}]
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          object.spec.?storage.?size.hasValue() && oldObject.spec.?storage.?size.hasValue() &&
          quantity(string(object.spec.storage.size)).isLessThan(quantity(string(oldObject.spec.storage.size))) ?
            [JSONPatch{op: "replace", path: "/spec/storage/size", value: oldObject.spec.storage.size}] :
            [JSONPatch{op: "test", path: "/kind", value: "EtcdCluster"}]
    # A database that has outgrown Cozystack's quota would refuse all writes with it.
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          object.spec.?options.?quotaBackendBytes.orValue(0) >= oldObject.spec.?options.?quotaBackendBytes.orValue(0) ?
            [JSONPatch{op: "test", path: "/kind", value: "EtcdCluster"}] :
          has(object.spec.options) ?
            [JSONPatch{op: "add", path: "/spec/options/quotaBackendBytes", value: oldObject.spec.options.quotaBackendBytes}] :
            [JSONPatch{op: "add", path: "/spec/options", value: {"quotaBackendBytes": oldObject.spec.options.quotaBackendBytes}}]
    # The request is kept only together with its limit, which it must not exceed. CPU follows Cozystack.
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          object.spec.?resources.?limits.?memory.hasValue() && oldObject.spec.?resources.?limits.?memory.hasValue() &&
          quantity(string(object.spec.resources.limits.memory)).isLessThan(quantity(string(oldObject.spec.resources.limits.memory))) ?
            ["limits", "requests"]
              .filter(kind, object.spec.resources[?kind].hasValue() && oldObject.spec.resources[?kind].?memory.hasValue())
              .map(kind, JSONPatch{op: "add", path: "/spec/resources/" + kind + "/memory", value: oldObject.spec.resources[kind].memory}) :
            [JSONPatch{op: "test", path: "/kind", value: "EtcdCluster"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: keep-etcd-settings.cozy-etcd.io
spec:
  policyName: keep-etcd-settings.cozy-etcd.io
---
# The etcd's VerticalPodAutoscaler overrides the memory of each new Pod. Once an administrator has switched it off, it stays off.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: keep-etcd-autoscaler-off.cozy-etcd.io
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - apiGroups: [autoscaling.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [verticalpodautoscalers]
  matchConditions:
    - name: by-flux
      expression: request.userInfo.username.startsWith("system:serviceaccount:cozy-fluxcd:")
    - name: of-an-applications-own-etcd
      expression: |
        object.metadata.name.matches("^(kubernetes-.+|computeplane-cluster)-etcd$") &&
        object.metadata.name == object.metadata.?labels[?"helm.toolkit.fluxcd.io/name"].orValue("") + "-etcd" &&
        !object.metadata.?labels[?"helm.sh/chart"].hasValue()
    - name: switched-off
      expression: oldObject.spec.?updatePolicy.?updateMode.orValue("") == "Off"
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          [JSONPatch{op: "add", path: "/spec/updatePolicy", value: {"updateMode": "Off"}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: keep-etcd-autoscaler-off.cozy-etcd.io
spec:
  policyName: keep-etcd-autoscaler-off.cozy-etcd.io
