# Replaces Cozystack's etcd chart with charts/etcd in namespaces labeled cozy-etcd.io/tenant-chart=enabled. Each platform upgrade
# rewrites the HelmRelease with Cozystack's chart, and this policy replaces it again. Requires Kubernetes 1.36, or 1.34 with
# MutatingAdmissionPolicy enabled and v1beta1 below.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: etcd-tenant-chart.cozy-etcd.io
spec:
  # Fail would block the upgrade of the whole tenant. With Ignore, an error only reverts it to Cozystack's chart.
  failurePolicy: Ignore
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - apiGroups: [helm.toolkit.fluxcd.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [helmreleases]
  matchConditions:
    - name: the-platforms-etcd
      expression: object.metadata.name == "etcd" && has(object.spec.chartRef)
    # A release that is already switched matches too, so that any update gives it the settings below.
    - name: cozystacks-chart-or-ours
      expression: object.spec.chartRef.kind == "ExternalArtifact" || object.spec.chartRef.name == "cozy-etcd-tenant"
    # The controller may change only a release's suspension, so its write would be refused with these mutations.
    - name: not-by-the-controller
      expression: request.userInfo.username != "system:serviceaccount:cozy-etcd-system:etcd-controller"
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          [JSONPatch{op: "replace", path: "/spec/chartRef", value: {"kind": "HelmChart", "name": "cozy-etcd-tenant", "namespace": "cozy-system"}}]
    # Keeps Cozystack's VerticalPodAutoscaler, unless the release has its own platform values: the last patch changes nothing.
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          !has(object.spec.values) ? [JSONPatch{op: "add", path: "/spec/values", value: {"platform": {"verticalPodAutoscaler": true}}}] :
          !has(object.spec.values.platform) ? [JSONPatch{op: "add", path: "/spec/values/platform", value: {"verticalPodAutoscaler": true}}] :
          [JSONPatch{op: "test", path: "/metadata/name", value: "etcd"}]
    # Refuses a size beyond the tenant's quota, unless the release turns that check off.
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          !has(object.spec.values.checkStorageLimits) ? [JSONPatch{op: "add", path: "/spec/values/checkStorageLimits", value: true}] :
          [JSONPatch{op: "test", path: "/metadata/name", value: "etcd"}]
    # Each edit of an Etcd application stores Cozystack's default version, 3.6.11, which would downgrade the members. So a switched
    # release without a version does not get one from 3.6.11 to 3.6.17, and keeps the default of charts/etcd, 3.6.18.
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          oldObject != null && oldObject.spec.?chartRef.?name.orValue("") == "cozy-etcd-tenant" &&
          !oldObject.spec.?values.?version.hasValue() &&
          string(object.spec.values.?version.orValue("")).matches("^3[.]6[.]1[1-7]$") ?
            [JSONPatch{op: "remove", path: "/spec/values/version"}] :
            [JSONPatch{op: "test", path: "/metadata/name", value: "etcd"}]
    # Before v1.7.0, Cozystack has Flux uninstall after a failed install, and roll back after a failed upgrade. Neither is safe for
    # charts/etcd. With the strategy RetryOnFailure, Flux ignores that remediation. An existing retryInterval is kept.
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          ["install", "upgrade"].map(action,
            !(action in object.spec) ?
              JSONPatch{op: "add", path: "/spec/" + action, value: {"strategy": {"name": "RetryOnFailure"}}} :
            !has(object.spec[action].strategy) ?
              JSONPatch{op: "add", path: "/spec/" + action + "/strategy", value: {"name": "RetryOnFailure"}} :
              JSONPatch{op: "add", path: "/spec/" + action + "/strategy/name", value: "RetryOnFailure"})
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: etcd-tenant-chart.cozy-etcd.io
spec:
  policyName: etcd-tenant-chart.cozy-etcd.io
  matchResources:
    namespaceSelector:
      matchLabels:
        cozy-etcd.io/tenant-chart: enabled
