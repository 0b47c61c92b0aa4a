{{- /*
Mounts the CA bundle into the etcd-operator's two containers that connect to S3, if their endpoint is https. It never keeps a member from
starting: a failure is ignored, and the volume is optional, because a restored member that has its data no longer reads the bundle. Jobs
test the policy with a dry run instead. The Pod of a download check gets the bundle in the same way.
*/ -}}
{{- $api := include "etcd-controller.mutatingPolicyAPI" . }}
{{- if and (include "etcd-controller.storeCA" .) $api }}
{{- $https := "c.?env.orValue([]).exists(e, e.name == 'S3_ENDPOINT' && e.?value.orValue('').startsWith('https://'))" }}
{{- $snapshotAgent := "c.name == 'snapshot-agent' && 'snapshot-agent' in c.?command.orValue([])" }}
{{- $downloadCheck := "c.name == 'check' && 'check-download' in c.?args.orValue([])" }}
{{- $agents := dict
  "containers" (printf "((%s) || (%s)) && %s" $snapshotAgent $downloadCheck $https)
  "initContainers" (print "c.name == 'restore' && 'restore-agent' in c.?command.orValue([]) && " $https) }}
apiVersion: {{ $api }}
kind: MutatingAdmissionPolicy
metadata:
  name: etcd-store-ca.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: etcd-operator.cozystack.io/cluster, operator: Exists}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods]
        operations: [CREATE]
  matchConditions:
    - name: connects-to-s3
      expression: >-
        object.spec.containers.exists(c, {{ $agents.containers }})
        || object.spec.?initContainers.orValue([]).exists(c, {{ $agents.initContainers }})
  mutations:
    - patchType: ApplyConfiguration
      applyConfiguration:
        expression: >-
          Object{spec: Object.spec{
            {{- range $list, $isAgent := $agents }}
            {{ $list }}: object.spec.?{{ $list }}.orValue([]).filter(c, {{ $isAgent }}).map(c, Object.spec.{{ $list }}{
              name: c.name,
              env: [Object.spec.{{ $list }}.env{name: 'AWS_CA_BUNDLE', value: '/etc/cozy-etcd/store-ca/ca-bundle.crt'}],
              volumeMounts: [Object.spec.{{ $list }}.volumeMounts{name: 'cozy-etcd-store-ca', mountPath: '/etc/cozy-etcd/store-ca', readOnly: true}]
            }),
            {{- end }}
            volumes: [Object.spec.volumes{
              name: 'cozy-etcd-store-ca', configMap: Object.spec.volumes.configMap{name: 'cozy-etcd-store-ca', optional: true}
            }]
          }}
---
apiVersion: {{ $api }}
kind: MutatingAdmissionPolicyBinding
metadata:
  name: etcd-store-ca.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-store-ca.cozy-etcd.io
{{- end }}
