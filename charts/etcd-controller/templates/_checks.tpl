{{- /* What the schema cannot say. Each check renders nothing, or fails with the value's name, what it is and what to do. */}}
{{- define "etcd-controller.checks" -}}
{{- include "etcd-controller.check.flags" . -}}
{{- include "etcd-controller.check.durations" . -}}
{{- include "etcd-controller.check.labels" . -}}
{{- include "etcd-controller.check.image" . -}}
{{- include "etcd-controller.check.memory" . -}}
{{- include "etcd-controller.check.volume" . -}}
{{- include "etcd-controller.check.extras" . -}}
{{- include "etcd-controller.check.alone" . -}}
{{- end }}

{{- /* A flag that the chart sets would be given twice, and what hangs on it, such as a port or a right, would not follow. */}}
{{- define "etcd-controller.check.flags" -}}
{{- $own := dict
  "plans" "set controller.plans" "backup-deadline" "set controller.backupDeadline" "operator-restore-minors" "set controller.operatorRestoreMinors"
  "mend-certificates" "set controller.mendCertificates" "operator-deployment" "set controller.operatorDeployment" "credentials-source" "set controller.credentialsSource" "max-changing-clusters" "set controller.maxChangingClusters" "stock-driver-namespace" "set controller.stockDriverNamespace" "scratch-limit" "set scratch.sizeLimit" "scratch-dir" "set scratch.volume for another place"
  "namespace" "install the release into another namespace" "health-probe-bind-address" "the probes ask port 8081" "metrics-bind-address" "the Service has port 8080"
  "delete-ended-pods" "set controller.deleteEndedPods" "hand-back" "the hook's Job has it"
  "leader-elect" "without it two Pods work at once, if only during an upgrade" -}}
{{- range .Values.controller.extraArgs -}}
  {{- $flag := regexReplaceAll "=.*" (regexReplaceAll "^--?" . "") "" -}}
  {{- with get $own $flag -}}
    {{- fail (printf "controller.extraArgs: --%s is the chart's own; take it out (%s)" $flag .) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "etcd-controller.check.labels" -}}
{{- range $name, $value := include "etcd-controller.selector" . | fromYaml -}}
  {{- if hasKey ($.Values.podLabels | default dict) $name -}}
    {{- fail (printf "podLabels: %s is the chart's own (%s), and its Deployment finds its Pods by it; take it out" $name $value) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- /* A name that the node cannot read would show only as an ImagePullBackOff. */}}
{{- define "etcd-controller.check.image" -}}
{{- $part := "[a-z0-9]+(([.]|_|__|-+)[a-z0-9]+)*" -}}
{{- if not (regexMatch (printf "^([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?(:[0-9]+)?/)?%s(/%s)*$" $part $part) .Values.image.repository) -}}
  {{- fail (printf "image.repository: %q is not REGISTRY/NAME in lower case; leave out https://, and write a tag into image.tag and a digest into image.digest" .Values.image.repository) -}}
{{- end -}}
{{- end }}

{{- /* 512m is half a byte and an easy slip for 512Mi: the API server takes it, and then no container starts. It writes 0.12Gi with an m itself, and 0 is none. */}}
{{- define "etcd-controller.check.memory" -}}
{{- range $which, $amounts := pick (.Values.resources | default dict) "limits" "requests" -}}
  {{- $memory := get ($amounts | default dict) "memory" | toString -}}
  {{- if and (regexMatch "[1-9]" $memory) (regexMatch "^([0-9.]{1,7}|[0-9.]{1,10}m)$" $memory) -}}
    {{- fail (printf "resources.%s.memory: %s is so many bytes (m is a thousandth of one), in which nothing runs; write for example 512Mi" $which $memory) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "etcd-controller.check.volume" -}}
{{- if regexMatch "^([0-9.]{1,7}|[0-9.]{1,10}m)$" (include "etcd-controller.scratchLimit" .) -}}
  {{- fail (printf "scratch.sizeLimit: %v is so many bytes, in which no snapshot fits; write for example 8Gi" .Values.scratch.sizeLimit) -}}
{{- end -}}
{{- if hasKey (.Values.scratch.volume | default dict) "name" -}}
  {{- fail (printf "scratch.volume: %s has the name, which is the chart's own (scratch); leave only the source, such as ephemeral" (toJson .Values.scratch.volume)) -}}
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
  {{- $volumes = append $volumes .name -}}
{{- end -}}
{{- range .Values.extraVolumeMounts -}}
  {{- if not (has .name $volumes) }}{{ fail (printf "extraVolumeMounts: there is no volume %q; add it to extraVolumes" .name) }}{{ end -}}
{{- end -}}
{{- end }}

{{- /* The policy is cluster-wide and has one name, so a second release is noticed by it. Without a cluster to look at, nothing is found. */}}
{{- define "etcd-controller.check.alone" -}}
{{- $kinds := .Capabilities.APIVersions -}}
{{- if and ($kinds.Has "v1/Secret") (not ($kinds.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy")) -}}
  {{- fail "the cluster does not serve admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy, without which nothing keeps an empty etcd from coming up during a restore: use Kubernetes 1.31 or later with that API switched on" -}}
{{- end -}}
{{- $policy := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "etcd-restore-fence.cozy-etcd.io" -}}
{{- $owner := include "etcd-controller.owner" $policy -}}
{{- if and $policy (ne $owner (printf "%s/%s" .Release.Namespace .Release.Name)) -}}
  {{- fail (printf "the controller is in this cluster already (its admission policy belongs to %s), and one does for all tenants; uninstall that first, or leave this one out" $owner) -}}
{{- end -}}
{{- $guard := "etcd-in-use.cozy-etcd.io" -}}
{{- if not (include "etcd-controller.free" (list "ValidatingAdmissionPolicy" $guard .)) -}}
  {{- fail (printf "an earlier release has left its guard of etcds in use, which this one brings, too: kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding %s" $guard) -}}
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

{{- /* etcd-controller.free: (list kind name context), of an object without a namespace. Not empty where there is none yet, or it is this release's own. */}}
{{- define "etcd-controller.free" -}}
{{- $there := lookup "admissionregistration.k8s.io/v1" (index . 0) "" (index . 1) -}}
{{- $release := (index . 2).Release -}}
{{- if or (not $there) (eq (include "etcd-controller.owner" $there) (printf "%s/%s" $release.Namespace $release.Name)) }}yes{{ end -}}
{{- end }}
