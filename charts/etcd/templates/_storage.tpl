{{/*
etcd.storageBytes: the size in bytes. 10 is a common typo for 10Gi: some storage drivers round it up, but the quota would be ten bytes.
*/}}
{{- define "etcd.storageBytes" -}}
{{- $bytes := include "etcd.quantity.whole" (dict "field" "size" "value" .Values.size "example" "4Gi") -}}
{{- if include "etcd.digits.less" (dict "a" $bytes "b" "1048576") -}}
  {{- fail (printf "size: %q is %s bytes, which is too small for a database; write for example 4Gi" (.Values.size | toString) $bytes) -}}
{{- end -}}
{{- $bytes -}}
{{- end }}

{{/*
etcd.storageClassName: the field, or nothing. An empty name would permanently disable dynamic provisioning, because the field is
immutable; the value "-" requests that.
*/}}
{{- define "etcd.storageClassName" -}}
{{- if eq (.Values.storageClass | default "") "-" -}}
storageClassName: ""
{{- else if .Values.storageClass -}}
storageClassName: {{ .Values.storageClass | quote }}
{{- end -}}
{{- end }}

{{/*
etcd.quotaBackendBytes: the configured value, or else what fits the volume. The default is never below the quota of a running cluster:
a new member with a smaller quota than the data would stop all writes. The result is never 0, which etcd reads as 2 GiB.
A quota that an autoscaler has raised stays out of the release.
*/}}
{{- define "etcd.quotaBackendBytes" -}}
{{- $given := include "etcd.quota.given" . -}}
{{- $derived := include "etcd.quota.derived" . -}}
{{- $live := include "etcd.live.quota" . -}}
{{- $committed := include "etcd.live.committed" (dict "context" . "field" "quota") -}}
{{- if $given -}}
  {{- $given -}}
{{- else if and $committed (not (include "etcd.digits.less" (dict "a" $committed "b" $derived))) -}}
  {{- $committed -}}
{{- else if include "etcd.digits.less" (dict "a" $derived "b" $live) -}}
  {{- $live -}}
{{- else -}}
  {{- $derived -}}
{{- end -}}
{{- end }}

{{- define "etcd.quota.given" -}}
{{- $given := include "etcd.quantity.text" .Values.quotaBackendBytes -}}
{{- if $given -}}
  {{- $volume := include "etcd.storageBytes" . -}}
  {{- $quota := include "etcd.quantity.whole" (dict "field" "quotaBackendBytes" "value" .Values.quotaBackendBytes "example" "2Gi, or leave it empty for what fits size") -}}
  {{- if include "etcd.digits.less" (dict "a" $volume "b" $quota) -}}
    {{- fail (printf "quotaBackendBytes: %s (%s bytes) is larger than the volume, size %s (%s bytes); lower it or grow size" $given $quota (.Values.size | toString) $volume) -}}
  {{- end -}}
  {{- if include "etcd.digits.less" (dict "a" $quota "b" "1048576") -}}
    {{- fail (printf "quotaBackendBytes: %s is %s bytes, which is too small; write for example 2Gi, or leave it empty for what fits size" $given $quota) -}}
  {{- end -}}
  {{- $quota -}}
{{- end -}}
{{- end }}

{{/* etcd.usableBytes: what a default ext4 leaves of a volume of that many bytes. It must match artifact.UsableBytes in Go. */}}
{{- define "etcd.usableBytes" -}}
{{- $part := div (int64 .) 64 -}}
{{- max (sub (mul $part 59) 67108864) (mul $part 51) -}}
{{- end }}

{{/*
etcd.quota.derived: the usable space less 512 MiB, at least half of it, at most the 8 GiB that etcd is tested with. The rest is for
etcd's log and its snapshots, so that writes stop with etcd's alarm and not with a full disk.
*/}}
{{- define "etcd.quota.derived" -}}
{{- $volume := include "etcd.storageBytes" . -}}
{{- if gt (len $volume) 12 -}}
  {{- include "etcd.quotaCap" . -}}
{{- else -}}
  {{- $usable := include "etcd.usableBytes" $volume | int64 -}}
  {{- min (max (sub $usable 536870912) (div $usable 2)) (include "etcd.quotaCap" . | int64) -}}
{{- end -}}
{{- end }}

{{- define "etcd.quotaCap" -}}
8589934592
{{- end }}
