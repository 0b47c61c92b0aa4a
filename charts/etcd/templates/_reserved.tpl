{{/*
On Cozystack, a tenant can set every value of this chart, and Flux applies the result with the platform's permissions. So the chart
refuses the values that reach beyond the tenant. A release that already has such a value keeps it, and NOTES.txt warns about it.

Cozystack passes _namespace to every application, and does not let tenants set or remove it.
*/}}
{{- define "etcd.live.reserved" -}}
{{- range include "etcd.reserved.values" . | fromYamlArray -}}
  {{- if not .inUse -}}
    {{- /* Without cluster access even the lookup of a list is empty, and a new value cannot be told from an existing one. */}}
    {{- if lookup "v1" "Secret" $.Release.Namespace "" -}}
      {{- fail (printf "%s. See %s" .problem (include "etcd.reserved.manual" .)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "etcd.reserved.manual" -}}
https://github.com/cozy-etcd/cozy-etcd/blob/main/charts/etcd/README.md#values-that-cozystack-reserves
{{- end }}

{{/* etcd.reserved.values: a YAML list of {problem, inUse}, with one item for each reserved value that is set. */}}
{{- define "etcd.reserved.values" -}}
{{- if .Values._namespace -}}
  {{- include "etcd.live.served" . -}}
  {{- include "etcd.reserved.dataStore" . -}}
  {{- include "etcd.reserved.metadata" (dict "context" . "value" "podLabels" "field" "labels") -}}
  {{- include "etcd.reserved.metadata" (dict "context" . "value" "podAnnotations" "field" "annotations") -}}
  {{- include "etcd.reserved.tolerations" . -}}
{{- end -}}
{{- end }}

{{/*
A tenant's control planes use the DataStore that is named after the tenant's namespace, whichever etcd it points to. A namespace has no
dot in its name, so a name such as tenant-a.extra can only belong to tenant-a.
*/}}
{{- define "etcd.reserved.dataStore" -}}
{{- $name := include "etcd.dataStoreName" . -}}
{{- $tenant := splitList "." $name | first -}}
{{- $ofAnotherTenant := and (hasPrefix "tenant-" $tenant) (ne $tenant .Release.Namespace) -}}
{{- if and .Values.dataStore.enabled $ofAnotherTenant -}}
  {{- $problem := printf "dataStore.name: on Cozystack, %q is reserved for the etcd of %s, whose control planes would store their data in this etcd; leave dataStore.name empty, which means %s" $name $tenant .Release.Namespace -}}
  {{- /* etcd.live.dataStore refuses an existing DataStore that belongs to another release. */}}
  {{- $exists := not (empty (lookup "kamaji.clastix.io/v1alpha1" "DataStore" "" $name)) }}
- {{ dict "problem" $problem "inUse" $exists | toJson }}
{{- end -}}
{{- end }}

{{/* etcd.reserved.metadata: {context, value, field}. value names the chart's map, and field is its place in additionalMetadata. */}}
{{- define "etcd.reserved.metadata" -}}
{{- $wanted := dig "additionalMetadata" .field dict (include "etcd.cluster.spec" .context | fromYaml) -}}
{{- /* The chart sets this label itself, and ignores it in podLabels. */}}
{{- if eq .field "labels" -}}
  {{- $wanted = omit $wanted "cozystack.io/service" -}}
{{- end -}}
{{- range $key, $text := $wanted -}}
  {{- if include "etcd.reserved.isPlatformKey" $key -}}
    {{- $problem := printf "%s: %s: %q has a prefix that is reserved on Cozystack, where such keys control network access and scheduling; remove the key" $.value $key $text -}}
    {{- $inUse := include "etcd.live.hasMetadata" (dict "context" $.context "field" $.field "key" $key "text" $text) }}
- {{ dict "problem" $problem "inUse" (not (empty $inUse)) | toJson }}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* Taints keep tenants off the platform's nodes. Only an administrator can give the etcd a toleration, by editing its spec. */}}
{{- define "etcd.reserved.tolerations" -}}
{{- $granted := list -}}
{{- if .Values.tolerations -}}
  {{- range include "etcd.live.specs" . | fromYamlArray -}}
    {{- range .tolerations }}{{ $granted = append $granted (toJson .) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- range .Values.tolerations -}}
  {{- $problem := printf "tolerations: %s is reserved on Cozystack, where taints keep tenants off the platform's nodes; remove it, or ask an administrator to add it to the etcd's spec first" (toJson .) }}
- {{ dict "problem" $problem "inUse" (has (toJson .) $granted) | toJson }}
{{- end -}}
{{- end }}

{{/* etcd.reserved.isPlatformKey: "true" if Cozystack, Cilium, Kube-OVN or Multus reads labels or annotations with this key's prefix. */}}
{{- define "etcd.reserved.isPlatformKey" -}}
{{- $inDomain := regexMatch `^([^/]+\.)?(cozystack\.io|cilium\.io|ovn\.kubernetes\.io|kubeovn\.io|cni\.cncf\.io|multus-cni\.io)/` . -}}
{{- if or $inDomain (hasPrefix "io.cilium." .) -}}
true
{{- end -}}
{{- end }}

{{/* etcd.live.hasMetadata: {context, field, key, text}. Not empty if the etcd already has this label or annotation, with this text. */}}
{{- define "etcd.live.hasMetadata" -}}
{{- range include "etcd.live.specs" .context | fromYamlArray -}}
  {{- $live := dig "additionalMetadata" $.field dict . -}}
  {{- if and (hasKey $live $.key) (eq (get $live $.key) $.text) -}}
true
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
etcd.live.specs: a YAML list with the specs of the EtcdCluster and the Etcd, each empty if it is missing. In GitOps mode the Etcd has the
values of the last upgrade, even while its EtcdCluster is missing or has not received them yet.
*/}}
{{- define "etcd.live.specs" -}}
{{- $name := include "etcd.name" . -}}
{{- $specs := list (dig "spec" dict (lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" .Release.Namespace $name)) -}}
{{- if .Capabilities.APIVersions.Has "gitops.cozy-etcd.io/v1alpha1/Etcd" -}}
  {{- $specs = append $specs (dig "spec" dict (lookup "gitops.cozy-etcd.io/v1alpha1" "Etcd" .Release.Namespace $name)) -}}
{{- end -}}
{{- toYaml $specs -}}
{{- end }}
