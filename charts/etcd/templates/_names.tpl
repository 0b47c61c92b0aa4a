{{/* Names are fixed, because the operator, Kamaji and existing tenants rely on them. A namespace has at most one release. */}}
{{- define "etcd.name" -}}
etcd
{{- end }}

{{- define "etcd.dataStoreName" -}}
{{- .Values.dataStore.name | default .Release.Namespace -}}
{{- end }}

{{/* The cluster's DNS domain: the tenant's value, then the platform's, then kubeadm's default. */}}
{{- define "etcd.clusterDomain" -}}
{{- $platform := get (.Values._cluster | default dict) "cluster-domain" -}}
{{- .Values.clusterDomain | default $platform | default "cluster.local" | toString -}}
{{- end }}

{{/*
etcd.check.domain: with a wrong name in their certificates, members silently fail to connect. A member's alias is the longest name.
*/}}
{{- define "etcd.check.domain" -}}
{{- $field := ternary "clusterDomain" "_cluster.cluster-domain" (not (empty .Values.clusterDomain)) -}}
{{- $domain := include "etcd.clusterDomain" . -}}
{{- $platform := get (.Values._cluster | default dict) "cluster-domain" -}}
{{- if not (or (kindIs "string" $platform) (kindIs "invalid" $platform)) -}}
  {{- fail (printf "_cluster.cluster-domain: %s is not a string; write for example cluster-domain: cozy.local" (toJson $platform)) -}}
{{- end -}}
{{- if hasPrefix "svc." $domain -}}
  {{- fail (printf "%s: %q begins with svc, which the chart adds; write for example cozy.local" $field $domain) -}}
{{- end -}}
{{- if not (regexMatch "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?([.][a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$" $domain) -}}
  {{- fail (printf "%s: %q is not a DNS domain in lower case and without a dot at the end; write for example cozy.local, as the cluster's DNS has it" $field $domain) -}}
{{- end -}}
{{- $longest := printf "*.etcd-headless.%s.svc.%s" .Release.Namespace $domain -}}
{{- if gt (len $longest) 253 -}}
  {{- fail (printf "%s: %q gives names of %d characters in namespace %s, and the DNS limit is 253; shorten either" $field $domain (len $longest) .Release.Namespace) -}}
{{- end -}}
{{- end }}

{{- define "etcd.labels" -}}
app.kubernetes.io/name: etcd
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ regexReplaceAll "[^A-Za-z0-9]+$" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63) "" }}
cozystack.io/service: etcd
{{- end }}

{{/*
The labels that only member Pods have, including those migrated from the previous operator. Pods of snapshot Jobs have the cluster
label, but not the other three.
*/}}
{{- define "etcd.memberLabels" -}}
app.kubernetes.io/name: etcd
app.kubernetes.io/instance: {{ include "etcd.name" . }}
app.kubernetes.io/managed-by: etcd-operator
etcd-operator.cozystack.io/cluster: {{ include "etcd.name" . }}
{{- end }}
