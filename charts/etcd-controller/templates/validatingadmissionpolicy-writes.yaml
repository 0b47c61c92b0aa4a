{{- /*
Confines the writes of the controller and the writer where RBAC cannot. The policy first finds the target of a request, and then compares
the changed fields with that target's list in files/writable-fields.yaml. It has no parameters, so it depends on no cache.
Every denial is Forbidden: a restore retries such a write, whereas Invalid would end it.
*/ -}}
{{- include "etcd-controller.normalize" . -}}
{{- $controller := printf "system:serviceaccount:%s:%s" .Release.Namespace (include "etcd-controller.name" .) -}}
{{- $writer := printf "system:serviceaccount:%s:%s" .Release.Namespace (include "etcd-controller.writer.name" .) -}}
{{- /* These maps are compared key by key. The status is a subresource, and the API server maintains most other metadata. */ -}}
{{- $maps := list "metadata.labels" "metadata.annotations" "data" "binaryData" -}}
{{- $maps = concat $maps (list "spec" "spec.resources" "spec.controlPlane" "spec.controlPlane.deployment") -}}
{{- /* Turns the field metadata.labels.example.com/team into example.com. */ -}}
{{- $prefixOfKey := "split('.', 3)[2].split('/')[0]" -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-controller-writes.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [configmaps, secrets], operations: [CREATE, UPDATE, DELETE]}
      - {apiGroups: [""], apiVersions: ["*"], resources: [namespaces, persistentvolumes, persistentvolumeclaims, pods], operations: [UPDATE]}
      - {apiGroups: [""], apiVersions: ["*"], resources: [services], operations: [UPDATE]}
      - {apiGroups: [apps], apiVersions: ["*"], resources: [deployments/scale], operations: [UPDATE]}
      - {apiGroups: [apps.cozystack.io], apiVersions: ["*"], resources: [kuberneteses], operations: [UPDATE]}
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [backups, plans], operations: [CREATE, UPDATE, DELETE]}
      - {apiGroups: [batch], apiVersions: ["*"], resources: [jobs], operations: [DELETE]}
      - {apiGroups: [cert-manager.io], apiVersions: ["*"], resources: [certificates], operations: [UPDATE]}
      - {apiGroups: [controlplane.cluster.x-k8s.io], apiVersions: ["*"], resources: [kamajicontrolplanes], operations: [UPDATE]}
      - {apiGroups: [coordination.k8s.io], apiVersions: ["*"], resources: [leases], operations: [CREATE, UPDATE, DELETE]}
      - {apiGroups: [helm.toolkit.fluxcd.io], apiVersions: ["*"], resources: [helmreleases], operations: [UPDATE]}
      - {apiGroups: [kamaji.clastix.io], apiVersions: ["*"], resources: [tenantcontrolplanes], operations: [UPDATE]}
      - {apiGroups: [rbac.authorization.k8s.io], apiVersions: ["*"], resources: [rolebindings], operations: [CREATE, UPDATE]}
  matchConditions:
    - name: by-the-controller-or-the-writer
      expression: request.userInfo.username in ['{{ $controller }}', '{{ $writer }}']
  variables:
    - {name: resource, expression: request.resource.resource}
    - {name: deletes, expression: request.operation == 'DELETE'}
    - {name: before, expression: "request.operation == 'CREATE' ? dyn({}) : dyn(oldObject)"}
    # An existing object is judged as it is stored, so that a write cannot make it ours.
    - {name: subject, expression: "request.operation == 'CREATE' ? dyn(object) : dyn(oldObject)"}
    - {name: name, expression: variables.subject.metadata.name}
    - {name: labels, expression: "variables.subject.metadata.?labels.orValue({})"}
    - {name: ownerKinds, expression: "variables.subject.metadata.?ownerReferences.orValue([]).map(o, o.kind)"}
    - {name: inOwnNamespace, expression: "request.namespace == '{{ .Release.Namespace }}'"}

    # A target is a key of writable-fields.yaml, or 'anyField', or 'foreign' for an object that must not be written.
    - name: configMapTarget
      expression: >-
        variables.inOwnNamespace && variables.name.matches('^(restore|change-log|cancelled-snapshots)-') ? 'anyField'
        : variables.inOwnNamespace && variables.name == 'cozy-etcd-change-log-keys' ? 'anyField'
        : variables.inOwnNamespace && variables.name.startsWith('key-binding-') && request.operation == 'CREATE' ? 'anyField'
        : variables.deletes ? 'foreign'
        : variables.name == 'cozy-etcd-store-ca' ? 'storeCA'
        : variables.name.endsWith('-report') && 'RestoreJob' in variables.ownerKinds ? 'report'
        : 'foreign'
    - name: isIdentity
      expression: >-
        variables.name.startsWith('cozy-etcd-identity-') && variables.subject.?type.orValue('') == 'cozy-etcd.io/identity'
    # RBAC cannot limit create, update and delete to names that differ for each control plane. It does limit patch: to the two
    # Secrets with credentials, and to what an administrator grants, which is not confined.
    - name: isGrantedSecret
      expression: "!variables.deletes && authorizer.requestResource.check('patch').allowed()"
    # A deleted Kubernetes application returns with these four Secrets. An existing one is never changed.
    - name: isClusterKey
      expression: >-
        request.operation == 'CREATE' && variables.name.matches('^kubernetes-.+-(ca|sa-certificate|talos-secrets|talos-ca)$')
    - name: secretTarget
      expression: >-
        variables.isIdentity ? 'identity'
        : variables.isClusterKey ? 'clusterKey'
        : variables.name == 'cozy-backups-creds' ? 'sharedCredentials'
        : variables.name == 'cozy-etcd-bucket-creds' ? 'dedicatedCredentials'
        : !variables.inOwnNamespace ? (variables.isGrantedSecret ? 'anyField' : 'foreign')
        : variables.name.startsWith('restore-') || variables.name == 'cozy-etcd-change-log-key' ? 'ownSecret'
        : request.operation == 'UPDATE' ? 'rootPassword'
        : 'foreign'
    - name: isOurLease
      expression: >-
        variables.name.endsWith('-lock.cozy-etcd.io')
        || variables.inOwnNamespace && variables.name in ['etcd-controller.cozy-etcd.io', 'cozy-etcd-protection']
    - name: isOurBackup
      expression: >-
        variables.subject.?spec.?strategyRef.?kind.orValue('') == 'Etcd'
        || variables.subject.?spec.?applicationRef.?kind.orValue('') == 'Etcd'
    # A default Plan is known by its name, because a tenant can edit everything else.
    - name: isOurPlan
      expression: >-
        variables.subject.?spec.?applicationRef.?kind.orValue('') == 'Etcd' || 'Plan' in variables.ownerKinds
        || variables.name.startsWith('cozy-etcd-default-')
    # With another role, the controller could pass its permissions to an account that no policy confines.
    - name: isOurBinding
      expression: object.roleRef.kind == 'Role' && object.roleRef.name == 'cozy-etcd-takeover'
    - name: isMemberClaim
      expression: "'etcd-operator.cozystack.io/cluster' in variables.labels"
    # A volume shows only its claim's name. A retained volume may have lost its claim.
    - name: mayBeMemberVolume
      expression: oldObject.spec.?claimRef.?name.orValue('').startsWith('data-') || 'cozy-etcd.io/kept-by' in variables.labels
    - name: isTemporaryClaim
      expression: variables.name.startsWith('cozy-etcd-restore-') && 'cozy-etcd.io/staging-claim' in variables.labels
    - name: isTemporaryVolume
      expression: oldObject.spec.?claimRef.?name.orValue('').startsWith('cozy-etcd-restore-')
    # An API server's Pod has one owner: the Deployment that is named after its control plane, or the ReplicaSet of its template.
    - {name: controlPlane, expression: "string(variables.labels[?'kamaji.clastix.io/name'].orValue(''))"}
    - name: apiServerOwners
      expression: >-
        ['apps/v1 Deployment ' + variables.controlPlane,
        'apps/v1 ReplicaSet ' + variables.controlPlane + '-' + variables.labels[?'pod-template-hash'].orValue('')]
    {{- range $name, $pod := dict "wasAPIServer" "oldObject" "staysAPIServer" "object" }}
    - name: {{ $name }}
      expression: >-
        size({{ $pod }}.metadata.?ownerReferences.orValue([])) == 1 && {{ $pod }}.metadata.ownerReferences.all(o,
        o.?controller.orValue(false) && (o.apiVersion + ' ' + o.kind + ' ' + o.name) in variables.apiServerOwners)
        && {{ $pod }}.spec.containers.exists(c, c.name == 'kube-apiserver')
    {{- end }}
    # A Scale has no labels and no owner. It shows the selector, which is immutable.
    - name: scalesAPIServers
      expression: oldObject.?status.?selector.orValue('') == 'kamaji.clastix.io/name=' + variables.name
    - name: isChangeLog
      expression: variables.resource == 'configmaps' && variables.name.startsWith('change-log-')
    - name: isRebuilding
      expression: "'cozy-etcd.io/rebuilding' in variables.subject.metadata.?annotations.orValue({})"
    - name: isWorkerJob
      expression: variables.inOwnNamespace && 'cozy-etcd.io/worker' in variables.labels
    # A rebuild deletes the Job that writes a pool's TalosConfigTemplate, so that Helm runs it again.
    - name: isTalosJob
      expression: >-
        variables.name.startsWith('kubernetes-nodes-')
        && 'cozystack.io/talos-reconcile' in oldObject.spec.template.?metadata.?labels.orValue({})
    - name: target
      expression: >-
        request.userInfo.username == '{{ $writer }}' ? (variables.isChangeLog ? 'changeLogHead' : 'foreign')
        : variables.resource == 'configmaps' ? variables.configMapTarget
        : variables.resource == 'secrets' ? variables.secretTarget
        : variables.resource == 'leases' ? (variables.isOurLease ? 'anyField' : 'foreign')
        : variables.resource == 'backups' ? (variables.isOurBackup ? 'anyField' : 'foreign')
        : variables.resource == 'plans' ? (variables.isOurPlan ? 'anyField' : 'foreign')
        : variables.resource == 'kuberneteses' ? (variables.isRebuilding ? 'anyField' : 'foreign')
        : variables.resource == 'jobs' ? (variables.isWorkerJob || variables.isTalosJob ? 'anyField' : 'foreign')
        : variables.resource == 'rolebindings' ? (variables.isOurBinding ? 'anyField' : 'foreign')
        : variables.resource == 'persistentvolumeclaims' && variables.isTemporaryClaim ? 'temporaryClaim'
        : variables.resource == 'persistentvolumes' && variables.isTemporaryVolume ? 'temporaryVolume'
        : variables.resource == 'persistentvolumeclaims' && !variables.isMemberClaim ? 'foreign'
        : variables.resource == 'persistentvolumes' && !variables.mayBeMemberVolume ? 'foreign'
        : variables.resource == 'deployments' && !variables.scalesAPIServers ? 'foreign'
        : variables.resource == 'services' && !('TenantControlPlane' in variables.ownerKinds) ? 'foreign'
        : variables.resource == 'pods' && !variables.wasAPIServer ? 'foreign'
        : variables.resource

    # A rebuild gives a KamajiControlPlane its replicas while it pauses it, and has Flux apply the surviving pools again.
    - name: pausesOwner
      expression: >-
        variables.target == 'kamajicontrolplanes' && 'cluster.x-k8s.io/paused' in object.metadata.?annotations.orValue({})
        && !('cluster.x-k8s.io/paused' in oldObject.metadata.?annotations.orValue({}))
    - name: isPool
      expression: >-
        variables.target == 'helmreleases' && variables.labels[?'apps.cozystack.io/application.kind'].orValue('') == 'KubernetesNodes'
    - name: writableInRebuild
      expression: >-
        (variables.pausesOwner ? ['spec.replicas'] : [])
        + (variables.isPool ? ['forceAt', 'requestedAt'].map(k, 'metadata.annotations.reconcile.fluxcd.io/' + k) : [])
    - name: writable
      expression: {{ printf "%s[variables.target] + variables.writableInRebuild" (.Files.Get "files/writable-fields.yaml" | fromYaml | toJson) | quote }}
    - name: finalizersChanged
      expression: >-
        object.metadata.?finalizers.orValue([]).filter(f, !f.startsWith('cozy-etcd.io/'))
        != variables.before.?metadata.?finalizers.orValue([]).filter(f, !f.startsWith('cozy-etcd.io/'))
    - name: ownersChanged
      expression: object.metadata.?ownerReferences.orValue([]) != variables.before.?metadata.?ownerReferences.orValue([])
    - name: written
      expression: >-
        (variables.finalizersChanged ? ['metadata.finalizers'] : [])
        + (variables.ownersChanged ? ['metadata.ownerReferences'] : [])
        + (object.?immutable.orValue(false) != variables.before.?immutable.orValue(false) ? ['immutable'] : [])
        {{- range $maps }}
        {{- $new := printf "object.?%s.orValue({})" (replace "." ".?" .) }}
        {{- $old := printf "variables.before.?%s.orValue({})" (replace "." ".?" .) }}
        + {{ $new }}.filter(k, !(k in {{ $old }}) || {{ $old }}[k] != {{ $new }}[k]).map(k, '{{ . }}.' + k)
        {{- end }}
    - name: removed
      expression: >-
        {{- range $i, $path := $maps }}
        {{- $new := printf "object.?%s.orValue({})" (replace "." ".?" $path) }}
        {{- $old := printf "variables.before.?%s.orValue({})" (replace "." ".?" $path) }}
        {{ if $i }}+ {{ end }}{{ $old }}.filter(k, !(k in {{ $new }})).map(k, '{{ $path }}.' + k)
        {{- end }}
    # The controller replaces the data of these two, and so removes any key that a user has added.
    - name: changed
      expression: "variables.target in ['report', 'ownSecret'] ? variables.written : variables.written + variables.removed"
    # If a control plane has no deployment section, setting its replicas also adds the other defaults of Kamaji's CRD.
    - name: addsKamajiDefaults
      expression: >-
        variables.target == 'tenantcontrolplanes' && !oldObject.spec.?controlPlane.?deployment.hasValue()
        && object.spec.?controlPlane.?deployment.?serviceAccountName.orValue('') == 'default'
        && object.spec.controlPlane.deployment.?registrySettings.orValue({}) == {'registry': 'registry.k8s.io',
        'apiServerImage': 'kube-apiserver', 'controllerManagerImage': 'kube-controller-manager', 'schedulerImage': 'kube-scheduler'}
    - name: defaulted
      expression: >-
        variables.addsKamajiDefaults ? ['serviceAccountName', 'registrySettings', 'strategy'].map(k, 'spec.controlPlane.deployment.' + k) : []
    # The cluster's own mutating policies add labels and annotations to our writes. Some give an annotation a new value each time,
    # which must not keep a restore from starting a control plane again, or from resuming a release.
    - name: annotationsMayChange
      expression: variables.target in ['tenantcontrolplanes', 'kamajicontrolplanes', 'helmreleases']
    - name: mutatedMetadata
      expression: >-
        object.metadata.?labels.orValue({})
        .filter(k, !(k in variables.before.?metadata.?labels.orValue({}))).map(k, 'metadata.labels.' + k)
        + object.metadata.?annotations.orValue({})
        .filter(k, variables.annotationsMayChange || !(k in variables.before.?metadata.?annotations.orValue({})))
        .map(k, 'metadata.annotations.' + k)
    - name: admittedMetadata
      expression: >-
        variables.mutatedMetadata.filter(field, !field.contains('/')
        || field.{{ $prefixOfKey }} in {{ include "etcd-controller.metadataPrefixes" . }})
    - name: refused
      expression: >-
        variables.changed.filter(field, !(field in {{ toJson $maps }}) && !(field in variables.defaulted)
        && !(field in variables.admittedMetadata)
        && !variables.writable.exists(w, w.endsWith('*') ? field.startsWith(w.replace('*', '')) : field == w))

    - name: priorPolicy
      expression: object.metadata.?annotations[?'cozy-etcd.io/prior-reclaim-policy'].orValue('Retain')
    - name: knownPolicies
      expression: >-
        ['Retain', string(oldObject.spec.persistentVolumeReclaimPolicy),
        string(oldObject.metadata.?annotations[?'cozy-etcd.io/prior-reclaim-policy'].orValue('Retain'))]
  validations:
    - expression: variables.target != 'foreign'
      reason: Forbidden
      message: this object is not one that cozy-etcd writes
    # The target of these two must not depend on the grant, because a messageExpression cannot use the authorizer.
    - expression: >-
        !(variables.target in ['sharedCredentials', 'dedicatedCredentials']) || variables.inOwnNamespace || variables.isGrantedSecret
      reason: Forbidden
      message: this object is not one that cozy-etcd writes
    - expression: variables.target in ['foreign', 'anyField'] || variables.deletes || size(variables.refused) == 0
      reason: Forbidden
      message: cozy-etcd may not change these fields
      messageExpression: >-
        'cozy-etcd may not change ' + variables.refused[0] + '. If a mutating webhook or policy makes that change, exempt '
        + request.userInfo.username + ' from it'
        + (variables.refused[0] in variables.mutatedMetadata
        ? ', or add ' + variables.refused[0].{{ $prefixOfKey }} + ' to writePolicy.metadataPrefixes of the chart etcd-controller'
        : '')
    # Kubernetes would fill a Secret of the type service-account-token with the token of any account in its namespace.
    - expression: >-
        !(variables.target in ['ownSecret', 'sharedCredentials', 'dedicatedCredentials']) || variables.deletes || object.type == 'Opaque'
      reason: Forbidden
      message: the Secret must have the type Opaque
    - expression: variables.target != 'clusterKey' || object.type in ['Opaque', 'kubernetes.io/tls']
      reason: Forbidden
      message: the Secret must have the type Opaque or kubernetes.io/tls
    - expression: >-
        variables.target != 'persistentvolumes'
        || object.spec.persistentVolumeReclaimPolicy in variables.knownPolicies && variables.priorPolicy in variables.knownPolicies
      reason: Forbidden
      message: cozy-etcd may only retain a volume, and give it its previous reclaim policy back
    - expression: >-
        variables.target != 'certificates'
        || oldObject.spec.?dnsNames.orValue([]).all(n, n in object.spec.?dnsNames.orValue([]))
        && object.spec.?dnsNames.orValue([]).all(n, n in oldObject.spec.?dnsNames.orValue([])
        || n.endsWith('-client.' + request.namespace + '.svc'))
      reason: Forbidden
      message: cozy-etcd may only add the name of an etcd's client Service to a Certificate
    - expression: >-
        variables.target != 'pods'
        || variables.staysAPIServer && !(object.metadata.ownerReferences[0].kind in variables.ownerKinds)
      reason: Forbidden
      message: cozy-etcd may only hand an API server's Pod from its ReplicaSet to its Deployment, and back
    # Cozystack chooses the driver by the strategy alone, and that driver restores whatever the spec names.
    - expression: >-
        variables.resource != 'backups' || variables.deletes || object.?spec.?strategyRef.?kind.orValue('') == 'Etcd'
        || object.?spec.orValue({}) == variables.before.?spec.orValue({})
      reason: Forbidden
      message: cozy-etcd may only write the spec of a Backup with an Etcd strategy
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-controller-writes.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-controller-writes.cozy-etcd.io
  validationActions: [Deny]
