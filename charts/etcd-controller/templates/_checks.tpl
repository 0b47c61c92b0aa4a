{{- /* Checks that the schema cannot express. Each renders nothing, or fails with the name, the value and the remedy. */}}
{{- define "etcd-controller.checks" -}}
{{- include "etcd-controller.check.flags" . -}}
{{- include "etcd-controller.check.durations" . -}}
{{- include "etcd-controller.check.labels" . -}}
{{- include "etcd-controller.check.image" . -}}
{{- include "etcd-controller.check.reused" . -}}
{{- include "etcd-controller.check.memory" . -}}
{{- include "etcd-controller.check.volume" . -}}
{{- include "etcd-controller.check.extras" . -}}
{{- include "etcd-controller.check.alone" . -}}
{{- end }}

{{- /* Flags that the chart sets must not be repeated: the matching ports and RBAC permissions would not change with them. */}}
{{- define "etcd-controller.check.flags" -}}
{{- $own := dict
  "plans" "set controller.plans" "backup-deadline" "set controller.backupDeadline"
  "mend-certificates" "set controller.mendCertificates" "operator-deployment" "set controller.operatorDeployment" "credentials-source" "set controller.credentialsSource" "max-changing-clusters" "set controller.maxChangingClusters" "stock-driver-namespace" "set controller.stockDriverNamespace" "scratch-limit" "set scratch.sizeLimit" "scratch-dir" "set scratch.volume for another place"
  "namespace" "install the release into another namespace" "health-probe-bind-address" "the probes use port 8081" "metrics-bind-address" "the Service has port 8080"
  "store-ca-bundle" "set store.caBundle" "hand-back" "the hook's Job sets it"
  "dedicated-credentials-source" "set controller.dedicatedCredentialsSource" "default-plan-class" "set controller.defaultPlanClass"
  "worker-max-jobs" "set workers.maxJobs" "worker-small-snapshot-size" "set workers.smallSnapshotSize"
  "worker-max-memory" "set workers.maxMemory" "worker-max-scratch-size" "set workers.maxScratchSize"
  "leader-elect" "without it, two Pods are active during an upgrade" -}}
{{- range .Values.controller.extraArgs -}}
  {{- $flag := regexReplaceAll "=.*" (regexReplaceAll "^--?" . "") "" -}}
  {{- with get $own $flag -}}
    {{- fail (printf "controller.extraArgs: --%s is set by the chart; remove it (%s)" $flag .) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- /* The Pod would not start with an invalid deadline. */}}
{{- define "etcd-controller.check.durations" -}}
{{- $deadline := .Values.controller.backupDeadline -}}
{{- if not (regexMatch "^([1-9][0-9]{0,4}h([0-9]{1,4}m)?([0-9]{1,4}s)?|[1-9][0-9]{0,5}m([0-9]{1,4}s)?)$" $deadline) -}}
  {{- fail (printf "controller.backupDeadline: %q is not a duration of at least one minute (months and the unit M are refused); write for example 45m" $deadline) -}}
{{- end -}}
{{- end }}

{{- define "etcd-controller.check.labels" -}}
{{- range $name, $value := include "etcd-controller.selector" . | fromYaml -}}
  {{- if hasKey ($.Values.podLabels | default dict) $name -}}
    {{- fail (printf "podLabels: %s is set by the chart (%s) and is part of the Deployment's selector; remove it" $name $value) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- /* An invalid name would show only as ImagePullBackOff. */}}
{{- define "etcd-controller.check.image" -}}
{{- $part := "[a-z0-9]+(([.]|_|__|-+)[a-z0-9]+)*" -}}
{{- if not (regexMatch (printf "^([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?(:[0-9]+)?/)?%s(/%s)*$" $part $part) .Values.image.repository) -}}
  {{- fail (printf "image.repository: %q is not REGISTRY/NAME in lower case; leave out https://, and write a tag into image.tag and a digest into image.digest" .Values.image.repository) -}}
{{- end -}}
{{- end }}

{{- /*
With --reuse-values, Helm replaces this chart's defaults with those of the installed one, whose image.digest would keep the previous
controller running. image.packagedDigest distinguishes that from a digest that the user has set: only this chart's defaults have the right one.
*/}}
{{- define "etcd-controller.check.reused" -}}
{{- $image := .Values.image -}}
{{- $own := index .Chart.Annotations "cozy-etcd.io/image-digest" | default "" -}}
{{- $ownDefaults := and (hasKey $image "packagedDigest") (eq (toString $image.packagedDigest) $own) -}}
{{- if and $image.digest (ne $image.digest $own) (not $ownDefaults) -}}
  {{- fail (printf "image.digest: %s comes with the values of another version of this chart, so the controller would not be upgraded; replace --reuse-values with --reset-then-reuse-values, or remove image.digest and image.packagedDigest from your values" $image.digest) -}}
{{- end -}}
{{- end }}

{{- /*
512m is half a byte, and a common typo for 512Mi: the API server accepts it, but no container starts. The API server itself writes
0.12Gi with an m, and 0 means no limit.
*/}}
{{- define "etcd-controller.check.memory" -}}
{{- range $which, $amounts := pick (.Values.resources | default dict) "limits" "requests" -}}
  {{- $memory := get ($amounts | default dict) "memory" | toString -}}
  {{- if and (regexMatch "[1-9]" $memory) (regexMatch "^([0-9.]{1,7}|[0-9.]{1,10}m)$" $memory) -}}
    {{- fail (printf "resources.%s.memory: %s is a number of bytes (m means a thousandth), which is too little; write for example 512Mi" $which $memory) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "etcd-controller.check.volume" -}}
{{- if regexMatch "^([0-9.]{1,7}|[0-9.]{1,10}m)$" (include "etcd-controller.scratchLimit" .) -}}
  {{- fail (printf "scratch.sizeLimit: %v is a number of bytes, which is too small for a snapshot; write for example 8Gi" .Values.scratch.sizeLimit) -}}
{{- end -}}
{{- if hasKey (.Values.scratch.volume | default dict) "name" -}}
  {{- fail (printf "scratch.volume: %s has a name, which the chart sets (scratch); give only the volume source, such as ephemeral" (toJson .Values.scratch.volume)) -}}
{{- end -}}
{{- end }}

{{- define "etcd-controller.check.extras" -}}
{{- range .Values.extraEnv -}}
  {{- with get (dict "POD_NAMESPACE" "it is the release's namespace" "GOMEMLIMIT" "set resources.limits.memory") .name -}}
    {{- fail (printf "extraEnv: POD_NAMESPACE and GOMEMLIMIT are set by the chart; remove the entry (%s)" .) -}}
  {{- end -}}
{{- end -}}
{{- $volumes := list -}}
{{- range .Values.extraVolumes -}}
  {{- if eq .name "scratch" }}{{ fail "extraVolumes: the name scratch is used by the chart; choose another, or set scratch.volume" }}{{ end -}}
  {{- if eq .name "worker-key" }}{{ fail "extraVolumes: the name worker-key is used by the workers; choose another" }}{{ end -}}
  {{- $volumes = append $volumes .name -}}
{{- end -}}
{{- range .Values.extraVolumeMounts -}}
  {{- if not (has .name $volumes) }}{{ fail (printf "extraVolumeMounts: there is no volume %q; add it to extraVolumes" .name) }}{{ end -}}
{{- end -}}
{{- end }}

{{- /* The policy is cluster-scoped with a fixed name, so it reveals a second release. Without cluster access, the check passes. */}}
{{- define "etcd-controller.check.alone" -}}
{{- $kinds := .Capabilities.APIVersions -}}
{{- if and ($kinds.Has "v1/Secret") (not ($kinds.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy")) -}}
  {{- fail "the cluster does not serve admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy, which prevents an empty etcd from being created during a restore: use Kubernetes 1.31 or later with that API switched on" -}}
{{- end -}}
{{- $policy := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "etcd-restore-fence.cozy-etcd.io" -}}
{{- $owner := include "etcd-controller.owner" $policy -}}
{{- if and $policy (ne $owner (printf "%s/%s" .Release.Namespace .Release.Name)) -}}
  {{- fail (printf "the controller is already installed (its admission policy belongs to %s), and one release serves all tenants; uninstall that release first, or do not install this one" $owner) -}}
{{- end -}}
{{- /*
The policies show whether the installed release is older than 4b81cf3f. The oldest have a fence with parameters. The others
do not know the label from-file, which stays among the known names because stored Backups have it.
*/ -}}
{{- $fenceHasParameters := dig "spec" "paramKind" "" ($policy | default dict) -}}
{{- $spelling := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "etcd-spelling.cozy-etcd.io" -}}
{{- $lacksKnownName := and $spelling (not (contains "from-file" (toJson $spelling.spec))) -}}
{{- if or $fenceHasParameters $lacksKnownName -}}
  {{- fail "the installed controller is older than commit 4b81cf3f, whose controller converts the state of its Plans and finishes its restores; upgrade to commit 4b81cf3f first, as CHANGELOG.md describes" -}}
{{- end -}}
{{- $guard := "etcd-in-use.cozy-etcd.io" -}}
{{- if not (include "etcd-controller.free" (list "ValidatingAdmissionPolicy" $guard .)) -}}
  {{- fail (printf "an earlier release left an admission policy that this one also installs; delete it: kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding %s" $guard) -}}
{{- end -}}
{{- end }}

{{- /* etcd-controller.owner: the release of an object as NAMESPACE/NAME. */}}
{{- define "etcd-controller.owner" -}}
{{- $annotations := dig "metadata" "annotations" dict (. | default dict) -}}
{{- if hasKey $annotations "meta.helm.sh/release-name" -}}
{{- get $annotations "meta.helm.sh/release-namespace" }}/{{ get $annotations "meta.helm.sh/release-name" -}}
{{- else -}}
no Helm release
{{- end -}}
{{- end }}

{{- /*
etcd-controller.free: (list kind name context). Not empty if the cluster-scoped object is missing or belongs to this release.
*/}}
{{- define "etcd-controller.free" -}}
{{- $there := lookup "admissionregistration.k8s.io/v1" (index . 0) "" (index . 1) -}}
{{- $release := (index . 2).Release -}}
{{- if or (not $there) (eq (include "etcd-controller.owner" $there) (printf "%s/%s" $release.Namespace $release.Name)) }}yes{{ end -}}
{{- end }}
