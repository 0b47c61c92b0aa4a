{{/*
etcd.types: the type of each value, whether null means "unset", and an example. The schema accepts any type, because its errors cannot
name a remedy; a test compares the two.
*/}}
{{- define "etcd.types" -}}
_cluster: [map, null, "{cluster-domain: cozy.local}"]
affinity: [map, null, "{}"]
allowDowntime: [boolean, null, true or false]
autoCompactionRetention: [duration, null, 30m]
autoscaling: [map, null, "{enabled: true}"]
autoscaling.compute: [map, null, "{maxMemory: 4Gi}"]
autoscaling.compute.cooldown: [duration, null, 10m]
autoscaling.compute.enabled: [boolean, null, true or false]
autoscaling.compute.maxMemory: [quantity, null, 4Gi]
autoscaling.compute.step: [whole number, null, "50"]
autoscaling.compute.threshold: [whole number, null, "80"]
autoscaling.enabled: [boolean, null, true or false]
autoscaling.storage: [map, null, "{maxSize: 20Gi}"]
autoscaling.storage.enabled: [boolean, null, true or false]
autoscaling.storage.maxQuota: [quantity, null, 8Gi]
autoscaling.storage.maxSize: [quantity, null, 20Gi]
autoscaling.storage.step: [whole number, null, "50"]
autoscaling.storage.threshold: [whole number, null, "80"]
certificates: [map, needed, "{leaf: {duration: 2160h}}"]
certificates.ca: [map, needed, "{duration: 87600h}"]
certificates.ca.duration: [duration, needed, 87600h]
certificates.ca.renewBefore: [duration, null, 8760h]
certificates.leaf: [map, needed, "{duration: 2160h}"]
certificates.leaf.duration: [duration, needed, 2160h]
certificates.leaf.renewBefore: [duration, null, 720h]
certificates.privateKey: [map, needed, "{algorithm: RSA, size: 4096}"]
certificates.privateKey.algorithm: [string, needed, RSA]
certificates.privateKey.size: [whole number, needed, "4096"]
changes: [string, null, Automatic]
checkStorageLimits: [boolean, null, true or false]
clusterDomain: [string, null, cozy.local]
dataStore: [map, needed, "{enabled: true}"]
dataStore.enabled: [boolean, needed, true or false]
dataStore.isolate: [boolean, null, true or false]
dataStore.name: [string, null, '"tenant-a"']
dataStore.precreateSecrets: [boolean, null, true or false]
defragment: [map, null, '{schedule: "0 * * * *"}']
defragment.free: [quantity, null, 200Mi]
defragment.full: [whole number, null, "80"]
defragment.schedule: [string, null, '"0 * * * *"']
gitops: [map, null, "{enabled: true}"]
gitops.backupClassName: [string, null, etcd-s3]
gitops.deletionPolicy: [string, null, Keep]
gitops.enabled: [boolean, null, true or false]
gitops.handOver: [boolean, null, true or false]
imagePullSecrets: [list, null, "[{name: registry}]"]
keepOnUninstall: [boolean, null, true or false]
platform: [map, null, "{scrape: true}"]
platform.alerts: [boolean, null, true or false]
platform.dashboard: [boolean, null, true or false]
platform.scrape: [boolean, null, true or false]
platform.verticalPodAutoscaler: [boolean, null, true or false]
platform.workloadMonitor: [boolean, null, true or false]
podAnnotations: [map, null, "{example.com/owner: platform}"]
podLabels: [map, null, "{team: platform}"]
progressDeadlineSeconds: [whole number, null, "1800"]
protectMembers: [boolean, null, true or false]
quotaBackendBytes: [quantity, null, 2Gi]
replicas: [whole number, needed, "3"]
resources: [map, null, "{cpu: 1000m, memory: 512Mi}"]
resources.cpu: [quantity, null, 1000m]
resources.memory: [quantity, null, 512Mi]
size: [quantity, needed, 4Gi]
storageClass: [string, null, '"fast"']
version: [string, needed, '"3.6.18"']
{{- end }}

{{/* etcd.checks.types: normalizes and checks the values. Every template that reads them calls it first, as any may be rendered first. */}}
{{- define "etcd.checks.types" -}}
{{- if not (hasKey . "valuesChecked") -}}{{/* all templates of a render share this context */}}
  {{- include "etcd.check.values" . -}}
  {{- $_ := set . "valuesChecked" true -}}
{{- end -}}
{{- end }}

{{- define "etcd.check.values" -}}
{{- $forms := include "etcd.forms" . | fromYaml -}}
{{- range $path, $type := include "etcd.types" . | fromYaml -}}
  {{- $parent := $.Values -}}
  {{- range splitList "." $path | initial -}}
    {{- $parent = index $parent . | default dict -}}{{/* a map, as parents are checked first */}}
  {{- end -}}
  {{- $key := splitList "." $path | last -}}
  {{- include "etcd.normalize" (dict "parent" $parent "key" $key "path" $path "want" (index $type 0) "form" (get $forms $path)) -}}
  {{- $value := index $parent $key -}}
  {{- include "etcd.check.type" (dict "path" $path "value" $value "want" (index $type 0) "optional" (kindIs "invalid" (index $type 1)) "example" (index $type 2)) -}}
  {{- include "etcd.check.form" (dict "path" $path "value" $value "form" (get $forms $path) "example" (index $type 2)) -}}
  {{- include "etcd.check.range" (dict "path" $path "value" $value) -}}
{{- end -}}
{{- end }}

{{/* etcd.check.type: {path, value, want, optional, example}. */}}
{{- define "etcd.check.type" -}}
{{- $is := get (dict "string" "string" "bool" "boolean" "map" "map" "slice" "list" "invalid" "null") (kindOf .value) | default "number" -}}
{{- if eq (typeOf .value) "json.Number" -}}{{- $is = "number" -}}{{- end -}}
{{- $fits := eq $is .want -}}
{{- $example := .example -}}
{{- if eq .want "quantity" -}}
  {{- $fits = or (eq $is "string") (eq $is "number") -}}
{{- else if eq .path "changes" -}}
  {{- $fits = or (eq $is "string") (eq (toString .value) "false") -}}{{/* YAML parses an unquoted Off as false */}}
{{- else if eq .want "whole number" -}}
  {{- $fits = and (eq $is "number") (regexMatch "^-?[0-9]+([.]0+)?$" (include "etcd.quantity.text" .value)) -}}
{{- else if eq .want "duration" -}}
  {{- $fits = and (eq $is "string") (or (regexMatch "^([0-9]{1,7}h)?([0-9]{1,7}m)?([0-9]{1,7}s)?$" (toString .value)) (and .optional (not .value))) -}}
  {{- $example = include "etcd.duration.meant" (toString .value) | default $example -}}
{{- end -}}
{{- if not (or $fits (and .optional (eq $is "null"))) -}}
  {{- /* With --reuse-values, the defaults of a newer chart are missing too. */}}
  {{- $reused := ternary "; or replace --reuse-values with --reset-then-reuse-values" "" (eq $is "null") -}}
  {{- fail (printf "%s: %s is not a %s; write for example %s: %s%s" .path (toJson .value) (.want | replace "duration" "duration in hours, minutes and seconds") (splitList "." .path | last) $example $reused) -}}
{{- end -}}
{{- end }}
