{{- /*
A volume reader may mount only the claim of a member. The operator names that claim after the EtcdMember, a kind that the controller
cannot create. A policy must hold for each of its parameters, so the controller labels one member of a namespace at a time.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-volume-reader-members.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdMember
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: cozy-etcd.io/volume-reader, operator: Exists}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}
  validations:
    - expression: >-
        object.spec.?volumes.orValue([]).all(v, !has(v.persistentVolumeClaim)
        || v.persistentVolumeClaim.claimName == 'data-' + params.metadata.name)
      reason: Forbidden
      message: the claim is not the volume of an etcd member, or another EtcdMember has the label cozy-etcd.io/volume-reader
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-volume-reader-members.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-volume-reader-members.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Deny
    selector:
      matchExpressions:
        - {key: cozy-etcd.io/volume-reader, operator: Exists}
  validationActions: [Deny]
