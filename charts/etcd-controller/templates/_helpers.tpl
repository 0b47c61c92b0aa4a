{{- /* Not for Pods: Flux adds the digest of its source to the chart's version, and each new one would restart them. */}}
{{- define "etcd-controller.labels" -}}
{{ include "etcd-controller.selector" . }}
app.kubernetes.io/version: {{ include "etcd-controller.labelValue" .Chart.AppVersion }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "etcd-controller.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end }}

{{- /* A version may be longer than the 63 characters of a label, and have a + in it. */}}
{{- define "etcd-controller.labelValue" -}}
{{ regexReplaceAll "[^A-Za-z0-9]+$" (. | replace "+" "_" | trunc 63) "" | quote }}
{{- end }}

{{- define "etcd-controller.selector" -}}
app.kubernetes.io/name: etcd-controller
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- /* The name of all namespaced objects and of the cluster roles. It is short enough for the suffix "-metrics". */}}
{{- define "etcd-controller.name" -}}
{{- if eq .Release.Name "etcd-controller" }}etcd-controller{{ else }}{{ printf "%s-etcd-controller" .Release.Name | trunc 55 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- /* A packaged chart has its image's digest as a default, and in an annotation. That default must not override the user's tag. */}}
{{- define "etcd-controller.image" -}}
{{- with .Values.image }}
{{- $packaged := eq (.digest | default "") (index $.Chart.Annotations "cozy-etcd.io/image-digest") }}
{{- $otherTag := and .tag (ne .tag ($.Chart.AppVersion | replace "+" "_")) }}
{{- if and .digest (not (and $packaged $otherTag)) }}{{ .repository }}@{{ .digest }}{{ else }}{{ .repository }}:{{ .tag | default $.Chart.AppVersion | replace "+" "_" }}{{ end }}
{{- end }}
{{- end }}

{{- /* YAML may parse the size as a number: 8589934592 must not become 8.589934592e+09. */}}
{{- define "etcd-controller.scratchLimit" -}}
{{- with .Values.scratch.sizeLimit }}{{ if kindIs "float64" . }}{{ printf "%.0f" . }}{{ else }}{{ . }}{{ end }}{{ end }}
{{- end }}

{{- /* Renders a map of labels or annotations. Values such as true become strings, and null values are dropped. */}}
{{- define "etcd-controller.strings" -}}
{{- range $name, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{ $name | quote }}: {{ if and (kindIs "float64" $value) (eq (floor $value) $value) }}{{ printf "%.0f" $value | quote }}{{ else }}{{ $value | toString | quote }}{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* What the Pods of the controller and of its hook have in common. */}}
{{- define "etcd-controller.pod" -}}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- $default := dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 }}
{{- $required := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
securityContext:
  {{- mergeOverwrite $required (.Values.podSecurityContext | default $default) | toYaml | nindent 2 }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with include "etcd-controller.strings" .Values.nodeSelector | trim }}
nodeSelector:
  {{- . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /*
The rules of one role in files/role.yaml, which controller-gen generates: (list context kind). The permissions to copy S3 credentials
and to change certificates are included only if those features are enabled.
*/}}
{{- define "etcd-controller.rules" -}}
{{- $kind := index . 1 }}
{{- $does := (index . 0).Values.controller }}
{{- $needless := dict `["cozy-backups-creds"]` (not $does.credentialsSource) `["etcd-server"]` (not $does.mendCertificates) }}
{{- $_ := set $needless `["cozy-etcd-bucket-creds"]` (not $does.dedicatedCredentialsSource) }}
{{- range $doc := splitList "---" ((index . 0).Files.Get "files/role.yaml") }}
{{- $role := fromYaml $doc }}
{{- if eq (toString $role.kind) $kind }}
{{- range $role.rules }}
{{- if not (get $needless (toJson .resourceNames)) }}
{{ toYaml (list .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* etcd-controller.metadataPrefixes: writePolicy.metadataPrefixes without their slashes, as a JSON list. */}}
{{- define "etcd-controller.metadataPrefixes" -}}
{{- $prefixes := list -}}
{{- range (.Values.writePolicy | default dict).metadataPrefixes -}}
  {{- $prefixes = append $prefixes (trimSuffix "/" .) -}}
{{- end -}}
{{- toJson $prefixes -}}
{{- end }}
