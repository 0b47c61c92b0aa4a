{{- /*
The controller may create only three Pods: the one that reads a member's volume for a quorum recovery, the one that checks a download
before a restore, and the one that fills a restore's temporary claims. It may delete only such Pods, members and API servers. It creates none
until this policy has rejected a dry run. It may create and delete those temporary claims, and create other claims and Services only in
dry runs. The permissions are in this file, so that they are never rendered without the policy.
*/ -}}
{{- include "etcd-controller.normalize" . -}}
{{- $name := include "etcd-controller.name" . -}}
{{- $image := include "etcd-controller.image" . -}}
{{- $images := list $image -}}
{{- range .Values.image.mirrors }}{{ $images = append $images (print . (trimPrefix $.Values.image.repository $image)) }}{{ end -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-volume-reader.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods, persistentvolumeclaims], operations: [CREATE, DELETE]}
      - {apiGroups: [""], apiVersions: [v1], resources: [services], operations: [CREATE]}
  matchConditions:
    - name: by-the-controller
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ $name }}'
    # These dry runs show what other admission plugins would do with the operator's objects. They store nothing.
    - name: not-a-check
      expression: >-
        !(request.operation == 'CREATE' && request.?dryRun.orValue(false)
        && (request.resource.resource != 'pods' || object.metadata.?generateName.orValue('') in ['cozy-etcd-ca-check-', 'cozy-etcd-dry-run-']))
    # A temporary claim starts empty: it cannot select a volume or copy one.
    - name: not-a-temporary-claim
      expression: >-
        !(request.resource.resource == 'persistentvolumeclaims' && (request.operation == 'DELETE'
        ? oldObject.metadata.name.startsWith('cozy-etcd-restore-') && oldObject.metadata.?labels[?'cozy-etcd.io/staging-claim'].hasValue()
        : object.metadata.name.startsWith('cozy-etcd-restore-') && object.metadata.?labels[?'cozy-etcd.io/staging-claim'].hasValue()
        && !has(object.spec.volumeName) && !has(object.spec.selector) && !has(object.spec.dataSource) && !has(object.spec.dataSourceRef)))
  variables:
    - {name: deletes, expression: request.operation == 'DELETE'}
    - {name: labels, expression: "object.metadata.?labels.orValue({})"}
    - {name: createsCheck, expression: "!variables.deletes && 'cozy-etcd.io/download-check' in variables.labels"}
    - {name: createsWriter, expression: "!variables.deletes && 'cozy-etcd.io/staging-claim' in variables.labels"}
    - {name: createsReader, expression: "!variables.deletes && !variables.createsCheck && !variables.createsWriter"}
    - {name: image, expression: {{ include "etcd-controller.image" . | toJson | toJson }}}
    - {name: images, expression: {{ $images | toJson | toJson }}}
    - {name: spec, expression: dyn(object).spec}
    - {name: containers, expression: "variables.spec.?initContainers.orValue([]) + variables.spec.containers"}
    - {name: proxyName, expression: "'(MEMBER_)?((HTTP|HTTPS|NO)_PROXY|(http|https|no)_proxy|SSL_CERT_DIR)|ALL_PROXY|all_proxy'"}
    - name: isAPIServer
      expression: >-
        oldObject.metadata.?labels[?'kamaji.clastix.io/name'].hasValue()
        && oldObject.spec.containers.exists(c, c.name == 'kube-apiserver')
  validations:
    # The API server reports the first validation that fails, so the others need to handle only Pods.
    - expression: request.resource.resource == 'pods'
      reason: Forbidden
      message: the controller may create claims and Services only in dry runs, and create or delete no claim but a restore's temporary one
    - expression: >-
        !variables.deletes || ['cozy-etcd.io/volume-reader', 'cozy-etcd.io/staging-claim', 'etcd-operator.cozystack.io/cluster']
        .exists(l, l in oldObject.metadata.?labels.orValue({}))
        || variables.isAPIServer
      reason: Forbidden
      message: the controller may delete only the Pods of etcd clusters, Kamaji control planes and volume readers
    - expression: >-
        !variables.createsReader || 'cozy-etcd.io/volume-reader' in object.metadata.?labels.orValue({})
        && !object.metadata.labels.exists(l, l.startsWith('etcd-operator.cozystack.io/'))
      reason: Forbidden
      message: the Pod must have the label cozy-etcd.io/volume-reader, and none of the etcd-operator's
    - expression: variables.deletes || variables.containers.all(c, c.image in variables.images)
      reason: Forbidden
      messageExpression: >-
        'the Pod may run only the image ' + variables.image
        + '. If admission rewrites it, add the new repository to image.mirrors of the chart etcd-controller'
    - expression: >-
        !variables.createsReader || size(variables.containers) == 2 && size(variables.spec.containers) == 1
        && variables.containers[0].args == ['read-volume', '--key-file=/run/reader/key', '--public-key-file=/dev/termination-log']
        && size(variables.containers[1].args) == 5
        && ['read-volume', '--key-file=/run/reader/key', '--listen=:2379'] == [0, 1, 2].map(i, variables.containers[1].args[i])
        && variables.containers[1].args[3].matches('^--data-dir=/var/lib/etcd(/[a-zA-Z0-9][-a-zA-Z0-9._]*)?$')
        && variables.containers[1].args[4].matches('^--client-key=[0-9a-f]{64}$')
        && variables.containers.all(c, !has(c.command) && !has(c.env) && !has(c.envFrom) && !has(c.lifecycle) && !has(c.ports)
        && !has(c.startupProbe) && !has(c.readinessProbe) && !has(c.livenessProbe))
      reason: Forbidden
      message: the Pod may run only the command read-volume, without variables, hooks, probes or ports
    - expression: >-
        !variables.createsReader || size(variables.spec.?volumes.orValue([])) == 2 && has(variables.spec.volumes[0].emptyDir)
        && variables.spec.volumes[1].?persistentVolumeClaim.?claimName.orValue('').startsWith('data-')
        && variables.containers.all(c, !has(c.volumeDevices) && c.?volumeMounts.orValue([]).all(m, m.name == variables.spec.volumes[0].name
        ? m.mountPath == '/run/reader' : m.mountPath == '/var/lib/etcd' && m.?readOnly.orValue(false)))
      reason: Forbidden
      message: the Pod may mount only an empty directory and, read-only, the volume of a member
    - expression: >-
        !variables.createsWriter || !variables.labels.exists(l, l.startsWith('etcd-operator.cozystack.io/'))
        && size(variables.containers) == 2 && size(variables.spec.containers) == 1
        && variables.containers[0].args == ['receive-snapshot', '--key-file=/run/reader/key', '--public-key-file=/dev/termination-log']
        && size(variables.containers[1].args) == 5
        && ['receive-snapshot', '--key-file=/run/reader/key', '--listen=:2379', '--dir=/staging/0']
        == [0, 1, 2, 3].map(i, variables.containers[1].args[i])
        && variables.containers[1].args[4].matches('^--client-key=[0-9a-f]{64}$')
        && variables.containers.all(c, !has(c.command) && !has(c.env) && !has(c.envFrom) && !has(c.lifecycle) && !has(c.ports)
        && !has(c.startupProbe) && !has(c.readinessProbe) && !has(c.livenessProbe))
      reason: Forbidden
      message: the Pod may run only the command receive-snapshot, without variables, hooks, probes, ports or labels of the etcd-operator
    - expression: >-
        !variables.createsWriter || variables.spec.?volumes.orValue([]).all(v, has(v.emptyDir)
        || v.?persistentVolumeClaim.?claimName.orValue('').startsWith('cozy-etcd-restore-'))
        && variables.containers.all(c, !has(c.volumeDevices)
        && c.?volumeMounts.orValue([]).all(m, m.mountPath in ['/run/reader', '/staging/0', '/staging/1']))
      reason: Forbidden
      message: the Pod may mount only an empty directory and the temporary claims of a restore
    - expression: >-
        !variables.createsCheck || 'etcd-operator.cozystack.io/cluster' in variables.labels
        && !variables.labels.exists(l, l.startsWith('etcd-operator.cozystack.io/') && l != 'etcd-operator.cozystack.io/cluster')
        && variables.labels[?'app.kubernetes.io/name'].orValue('') != 'etcd'
        && variables.labels[?'app.kubernetes.io/instance'].orValue('') != variables.labels['etcd-operator.cozystack.io/cluster']
        && variables.labels[?'app.kubernetes.io/managed-by'].orValue('') != 'etcd-operator'
        && !object.metadata.?ownerReferences.orValue([]).exists(o, !(o.kind in ['RestoreJob', 'EtcdOpsRequest']))
        && variables.spec.?readinessGates.orValue([]).exists(g, g.conditionType == 'cozy-etcd.io/download-check')
        && !has(variables.spec.hostname) && !has(variables.spec.subdomain)
      reason: Forbidden
      message: the Pod of a download check must never be ready, and may have the cluster label but no other label, owner or name of a member
    - expression: >-
        !variables.createsCheck || 'app.kubernetes.io' in {{ include "etcd-controller.metadataPrefixes" . }}
        || !variables.labels.exists(l, l in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by'])
      reason: Forbidden
      message: >-
        the Pod of a download check may not have the labels app.kubernetes.io/name, instance and managed-by.
        If a mutating webhook or policy adds them, add app.kubernetes.io to writePolicy.metadataPrefixes of the chart etcd-controller
    - expression: >-
        !variables.createsCheck || size(variables.containers) == 1
        && variables.containers.all(c, c.?args.orValue([]) == ['check-download', '--result-file=/dev/termination-log']
        && !has(c.command) && !has(c.lifecycle) && !has(c.ports)
        && !has(c.startupProbe) && !has(c.readinessProbe) && !has(c.livenessProbe))
      reason: Forbidden
      message: the Pod may run only the command check-download, without hooks, probes or ports
    # The controller passes a member's proxy variables with the prefix MEMBER_. No S3 variable may refer to them.
    # The names without the prefix, and the mount /proxy-ca, are for policies that inject the proxy into this Pod too.
    - expression: >-
        !variables.createsCheck || variables.containers.all(c, !has(c.envFrom)
        && c.?env.orValue([]).all(e, e.name.matches('^(' + variables.proxyName + ')$') || (has(e.valueFrom)
        ? e.name in ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'] && e.valueFrom.?secretKeyRef.?key.orValue('') == e.name
        : e.name in ['S3_ENDPOINT', 'S3_BUCKET', 'S3_KEY', 'S3_REGION', 'S3_FORCE_PATH_STYLE', 'AWS_CA_BUNDLE',
        'S3_CA_FILE', 'S3_INSECURE_SKIP_TLS_VERIFY']
        && !e.?value.orValue('').matches('[$][(](' + variables.proxyName + ')[)]'))))
      reason: Forbidden
      message: >-
        the Pod of a download check may have only the variables for S3 and a proxy.
        Inject no others, and no envFrom, into Pods with the label cozy-etcd.io/download-check
    - expression: >-
        !variables.createsCheck || variables.spec.?volumes.orValue([]).all(v, has(v.configMap)
        || v.name == 'strategy-ca' && v.?secret.?items.orValue([]).map(i, i.path) == ['ca.crt'])
        && variables.containers.all(c, c.?volumeMounts.orValue([]).all(m, m.name == 'strategy-ca'
        ? m.mountPath == '/etc/cozy-etcd/strategy-ca' : m.mountPath in ['/etc/cozy-etcd/store-ca', '/proxy-ca']
        || m.mountPath.startsWith('/member/') && !m.mountPath.contains('..')))
      reason: Forbidden
      message: >-
        the Pod of a download check may mount only the store's CA bundle and a proxy's CA.
        Inject no volumes into Pods with the label cozy-etcd.io/download-check
    - expression: >-
        variables.deletes || !variables.spec.?hostNetwork.orValue(false) && !variables.spec.?hostPID.orValue(false)
        && !variables.spec.?hostIPC.orValue(false) && !variables.spec.?automountServiceAccountToken.orValue(true)
        && variables.spec.?serviceAccountName.orValue('default') == 'default'
        && variables.spec.restartPolicy == 'Never' && variables.spec.?activeDeadlineSeconds.orValue(3601) <= 3600
        && variables.spec.securityContext.?runAsNonRoot.orValue(false)
        && variables.spec.securityContext.?seccompProfile.?type.orValue('') == 'RuntimeDefault'
        && (variables.createsWriter || !has(variables.spec.securityContext.fsGroup)) && !has(variables.spec.securityContext.sysctls)
        && !has(variables.spec.securityContext.appArmorProfile) && !variables.spec.securityContext.?seLinuxOptions.?type.hasValue()
        && variables.containers.all(c, !c.?securityContext.?allowPrivilegeEscalation.orValue(true)
        && c.securityContext.?capabilities.?drop.orValue([]) == ['ALL'] && !has(c.securityContext.capabilities.add)
        && c.securityContext.?runAsNonRoot.orValue(true) && !has(c.securityContext.seccompProfile) && !has(c.securityContext.procMount)
        && !has(c.securityContext.appArmorProfile) && !c.securityContext.?seLinuxOptions.?type.hasValue())
      reason: Forbidden
      message: the Pod must be unprivileged, have no service account token, and end within an hour
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-volume-reader.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-volume-reader.cozy-etcd.io
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-readers
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [pods, persistentvolumeclaims, services], verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}-readers
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}-readers}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
