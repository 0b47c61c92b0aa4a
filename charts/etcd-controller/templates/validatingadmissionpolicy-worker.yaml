{{- /*
The controller may create and delete only the Jobs of its workers. It creates none until this policy has rejected a dry run.
*/ -}}
{{- include "etcd-controller.normalize" . -}}
{{- if include "etcd-controller.workers.enabled" . }}
{{- $name := include "etcd-controller.name" . }}
{{- $image := include "etcd-controller.image" . }}
{{- $images := list $image }}
{{- range .Values.image.mirrors }}{{ $images = append $images (print . (trimPrefix $.Values.image.repository $image)) }}{{ end }}
{{- $pod := (include "etcd-controller.workers.pod" . | fromYaml).spec }}
{{- $variables := list "GOMEMLIMIT//" }}
{{- range (first $pod.containers).env }}
{{- $variables = append $variables (printf "%s/%s/%s" .name (dig "valueFrom" "secretKeyRef" "name" "" .) (dig "valueFrom" "secretKeyRef" "key" "" .)) }}
{{- end }}
{{- $configMaps := list }}
{{- range rest $pod.volumes }}{{ $configMaps = append $configMaps .configMap.name }}{{ end }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-worker.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [batch], apiVersions: [v1], resources: [jobs], operations: [CREATE, DELETE]}
  matchConditions:
    - name: by-the-controller
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ $name }}'
    # The policy on writes confines the deletions in other namespaces.
    - name: not-a-deletion-elsewhere
      expression: request.operation == 'CREATE' || request.namespace == '{{ .Release.Namespace }}'
  variables:
    - {name: deletes, expression: request.operation == 'DELETE'}
    - {name: image, expression: {{ $image | toJson | toJson }}}
    - {name: images, expression: {{ $images | toJson | toJson }}}
    # Each as NAME/SECRET/KEY.
    - {name: env, expression: {{ $variables | toJson | toJson }}}
    - {name: configMaps, expression: {{ $configMaps | toJson | toJson }}}
    - {name: spec, expression: object.spec.template.spec}
    - {name: containers, expression: "variables.spec.?initContainers.orValue([]) + variables.spec.containers"}
  validations:
    - expression: "'cozy-etcd.io/worker' in (variables.deletes ? oldObject : object).metadata.?labels.orValue({})"
      reason: Forbidden
      message: the controller may create and delete only Jobs with the label cozy-etcd.io/worker
    - expression: variables.deletes || variables.containers.all(c, c.image in variables.images)
      reason: Forbidden
      messageExpression: >-
        'the Job may run only the image ' + variables.image
        + '. If admission rewrites it, add the new repository to image.mirrors of the chart etcd-controller'
    - expression: >-
        variables.deletes || object.spec.?parallelism.orValue(1) == 1 && object.spec.?completions.orValue(1) == 1
        && object.spec.?backoffLimit.orValue(6) == 0 && variables.spec.restartPolicy == 'Never'
        && object.spec.?activeDeadlineSeconds.orValue(86401) <= 86400 && has(object.spec.ttlSecondsAfterFinished)
        && object.spec.template.metadata.?labels[?'app.kubernetes.io/name'].orValue('') == 'etcd-worker'
      reason: Forbidden
      message: the Job must run one Pod with the label app.kubernetes.io/name=etcd-worker, once, and end within a day
    - expression: >-
        variables.deletes || size(variables.containers) == 2 && size(variables.spec.containers) == 1
        && variables.containers[0].args == ['worker', '--key-file=/run/worker/key', '--public-key-file=/dev/termination-log']
        && size(variables.containers[1].args) == 7
        && variables.containers[1].args.join(' ').matches('^worker --key-file=/run/worker/key --listen=:9443 --client-key=[0-9a-f]{64}'
        + ' --scratch-dir=/scratch --test-restore-memory=[0-9]+ --scratch-limit=[0-9]+$')
        && variables.containers.all(c, !has(c.command) && !has(c.envFrom) && !has(c.lifecycle) && !has(c.ports)
        && !has(c.startupProbe) && !has(c.readinessProbe) && !has(c.livenessProbe)
        && c.?env.orValue([]).all(e, e.name + '/' + e.?valueFrom.?secretKeyRef.?name.orValue('') + '/'
        + e.?valueFrom.?secretKeyRef.?key.orValue('') in variables.env))
      reason: Forbidden
      message: the Job may run only the command worker, with the chart's variables, and without hooks, probes or ports
    - expression: >-
        variables.deletes || variables.spec.?volumes.orValue([]).all(v, has(v.emptyDir)
        || has(v.configMap) && variables.configMaps.exists(name, name == v.configMap.name)
        || has(v.ephemeral) && !has(v.ephemeral.volumeClaimTemplate.spec.volumeName)
        && !has(v.ephemeral.volumeClaimTemplate.spec.dataSource) && !has(v.ephemeral.volumeClaimTemplate.spec.dataSourceRef))
        && variables.containers.all(c, !has(c.volumeDevices)
        && c.?volumeMounts.orValue([]).all(m, !(m.name in ['scratch', 'worker-key']) || m.mountPath in ['/scratch', '/run/worker']))
      reason: Forbidden
      message: the Job may mount only new, empty volumes and the ConfigMaps in the chart's extraVolumes
    - expression: >-
        variables.deletes || !variables.spec.?hostNetwork.orValue(false) && !variables.spec.?hostPID.orValue(false)
        && !variables.spec.?hostIPC.orValue(false) && !variables.spec.?automountServiceAccountToken.orValue(true)
        && variables.spec.?serviceAccountName.orValue('default') == 'default'
        && variables.spec.securityContext.?runAsNonRoot.orValue(false) == {{ $pod.securityContext.runAsNonRoot }}
        && variables.spec.securityContext.?seccompProfile.?type.orValue('') == {{ $pod.securityContext.seccompProfile.type | toJson }}
        && variables.spec.securityContext.?appArmorProfile.?type.orValue('') == {{ dig "appArmorProfile" "type" "" $pod.securityContext | toJson }}
        && variables.spec.securityContext.?seLinuxOptions.?type.orValue('') == {{ dig "seLinuxOptions" "type" "" $pod.securityContext | toJson }}
        && size(variables.spec.securityContext.?sysctls.orValue([])) == {{ len ($pod.securityContext.sysctls | default list) }}
        && variables.containers.all(c, !c.?securityContext.?allowPrivilegeEscalation.orValue(true)
        && !c.securityContext.?privileged.orValue(false) && c.securityContext.?readOnlyRootFilesystem.orValue(false)
        && c.securityContext.?capabilities.?drop.orValue([]) == ['ALL'] && !has(c.securityContext.capabilities.add)
        && c.securityContext.?runAsNonRoot.orValue(true) && !has(c.securityContext.seccompProfile) && !has(c.securityContext.procMount)
        && !has(c.securityContext.appArmorProfile) && !c.securityContext.?seLinuxOptions.?type.hasValue())
      reason: Forbidden
      message: the Job's Pod must be unprivileged, and have no service account token
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-worker.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-worker.cozy-etcd.io
  validationActions: [Deny]
{{- end }}
