{{/*
etcd.live.adoption: {context, cluster}. Helm 3 does not patch the custom resources that an install adopts, and later upgrades write only
what changes from one revision to the next. A value that differs from a kept object would therefore never be applied. Of those objects,
only the EtcdCluster and the Certificates have fields that values set.
*/}}
{{- define "etcd.live.adoption" -}}
{{- $context := .context -}}
{{- $namespace := $context.Release.Namespace -}}
{{- $adopts := or .cluster (lookup "cert-manager.io/v1" "Certificate" $namespace "etcd-client") -}}
{{- if and $context.Release.IsInstall $adopts (hasPrefix "v3." $context.Capabilities.HelmVersion.Version) -}}
  {{- $differences := "" -}}
  {{- range list "etcdcluster.yaml" "certificates-ca.yaml" "certificates-leaf.yaml" -}}
    {{- range include (printf "%s/%s" $context.Template.BasePath .) $context | splitList "\n---\n" -}}
      {{- with $wanted := fromYaml . -}}
        {{- with lookup .apiVersion .kind $namespace .metadata.name -}}
          {{- $differences = print $differences (include "etcd.adoption.differences" (dict "live" . "wanted" $wanted)) -}}
        {{- end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- if $differences -}}
    {{- $remedy := "Install with the live values, and change them in an upgrade" -}}
    {{- if or (not .cluster) (include "etcd.live.awaitsFirstStart" .cluster) -}}
      {{- $remedy = printf "%s. Or, if no member ever ran, the etcd holds no data: run %s, and try again" $remedy (include "etcd.keep.delete" $context) -}}
    {{- end -}}
    {{- fail (printf "these values differ from the objects that an earlier release has kept, which Helm 3 would adopt without changing them: %s%s" $differences $remedy) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
etcd.adoption.differences: {live, wanted}. One sentence for each field that differs. A field that only the live object has counts if a value
can set it; the others are defaults, or come from a restore. An uninstall reads the keep policy from the release, so that may differ.
*/}}
{{- define "etcd.adoption.differences" -}}
{{- $optional := `^spec\.(affinity|resources|additionalMetadata|imagePullSecrets|topologySpreadConstraints|renewBefore)|^annotations\.cozy-etcd\.io/(changes|allow-downtime|defragment|isolate)` -}}
{{- $fields := dict "live" dict "wanted" dict -}}
{{- range $side, $into := $fields -}}
  {{- $object := get $ $side -}}
  {{- $annotations := omit ($object.metadata.annotations | default dict) "helm.sh/resource-policy" "argocd.argoproj.io/sync-options" -}}
  {{- include "etcd.adoption.flatten" (dict "into" $into "path" "spec" "value" $object.spec) -}}
  {{- include "etcd.adoption.flatten" (dict "into" $into "path" "annotations" "value" $annotations) -}}
{{- end -}}
{{- range $path := keys $fields.live $fields.wanted | uniq | sortAlpha -}}
  {{- $live := get $fields.live $path | default "unset" -}}
  {{- $wanted := get $fields.wanted $path | default "unset" -}}
  {{- if and (ne $live $wanted) (or (ne $wanted "unset") (regexMatch $optional $path)) -}}
    {{- printf "%s %s has %s %s, these values give %s. " $.live.kind $.live.metadata.name $path $live $wanted -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.adoption.flatten: {into, path, value}. Adds each field as JSON under its path. A false or empty field counts as unset. */}}
{{- define "etcd.adoption.flatten" -}}
{{- if kindIs "map" .value -}}
  {{- range $key, $value := .value -}}
    {{- include "etcd.adoption.flatten" (dict "into" $.into "path" (printf "%s.%s" $.path $key) "value" $value) -}}
  {{- end -}}
{{- else if not (has (toJson .value) (list "false" "null" "[]" `""`)) -}}
  {{- $_ := set .into .path (toJson .value) -}}
{{- end -}}
{{- end }}
