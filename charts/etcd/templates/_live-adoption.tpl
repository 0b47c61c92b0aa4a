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
  {{- $differences := list -}}
  {{- $values := dict "live" dict "wanted" dict -}}
  {{- range list "etcdcluster.yaml" "certificates-ca.yaml" "certificates-leaf.yaml" -}}
    {{- range include (printf "%s/%s" $context.Template.BasePath .) $context | splitList "\n---\n" -}}
      {{- with $wanted := fromYaml . -}}
        {{- with lookup .apiVersion .kind $namespace .metadata.name -}}
          {{- $differences = concat $differences (include "etcd.adoption.differences" (dict "live" . "wanted" $wanted) | splitList "\n" | compact) -}}
          {{- include "etcd.adoption.values" (dict "into" $values.live "object" .) -}}
          {{- include "etcd.adoption.values" (dict "into" $values.wanted "object" $wanted) -}}
        {{- end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- if $differences -}}
    {{- $lines := list "these values differ from the etcd that an earlier release has kept, which Helm 3 would adopt without changing it. Nothing was changed." -}}
    {{- $flags := include "etcd.adoption.flags" (set $values "context" $context) -}}
    {{- range $differences -}}
      {{- if not (and $flags (regexMatch (include "etcd.adoption.setByFlags" $) .)) -}}
        {{- $lines = append $lines . -}}
      {{- end -}}
    {{- end -}}
    {{- $lines = append $lines (printf "Install with the live values, and change them in an upgrade%s" (ternary "." (printf ". Add:\n %s" $flags) (empty $flags))) -}}
    {{- if or (not .cluster) (include "etcd.live.awaitsFirstStart" .cluster) -}}
      {{- $lines = append $lines (printf "Or, if no member ever ran, the etcd holds no data: run %s, and try again" (include "etcd.keep.delete" $context)) -}}
    {{- end -}}
    {{- fail (join "\n" $lines) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.adoption.values: {into, object}. Adds the values that would render an object, by the names that --set takes. */}}
{{- define "etcd.adoption.values" -}}
{{- $spec := .object.spec -}}
{{- $annotations := .object.metadata.annotations | default dict -}}
{{- $found := dict -}}
{{- if eq .object.kind "EtcdCluster" -}}
  {{- $limits := dig "resources" "limits" dict $spec -}}
  {{- $found = dict "version" $spec.version "replicas" $spec.replicas "progressDeadlineSeconds" $spec.progressDeadlineSeconds
    "size" $spec.storage.size "storageClass" (ternary ($spec.storage.storageClassName | default "-") "" (hasKey $spec.storage "storageClassName"))
    "resources.cpu" $limits.cpu "resources.memory" $limits.memory
    "quotaBackendBytes" (dig "options" "quotaBackendBytes" "" $spec) "autoCompactionRetention" (dig "options" "autoCompactionRetention" "" $spec)
    "affinity" ($spec.affinity | default dict) "imagePullSecrets" ($spec.imagePullSecrets | default list)
    "tolerations" ($spec.tolerations | default list)
    "podLabels" (omit (dig "additionalMetadata" "labels" dict $spec) "cozystack.io/service")
    "podAnnotations" (dig "additionalMetadata" "annotations" dict $spec)
    "changes" (get $annotations "cozy-etcd.io/changes") "defragment.schedule" (get $annotations "cozy-etcd.io/defragment")
    "allowDowntime" (eq (get $annotations "cozy-etcd.io/allow-downtime") "true")
    "dataStore.isolate" (eq (get $annotations "cozy-etcd.io/isolate-control-planes") "true") -}}
  {{- range $name := list "free" "full" -}}
    {{- with get $annotations (print "cozy-etcd.io/defragment-" $name) -}}
      {{- $_ := set $found (print "defragment." $name) . -}}
    {{- end -}}
  {{- end -}}
{{- else if eq .object.metadata.name "etcd-ca" -}}
  {{- $found = dict "certificates.ca.duration" $spec.duration "certificates.ca.renewBefore" (get $spec "renewBefore")
    "certificates.privateKey.algorithm" (dig "privateKey" "algorithm" "" $spec) "certificates.privateKey.size" (dig "privateKey" "size" "" $spec) -}}
{{- else if eq .object.metadata.name "etcd-server" -}}
  {{- $found = dict "certificates.leaf.duration" $spec.duration "certificates.leaf.renewBefore" (get $spec "renewBefore")
    "clusterDomain" (join "," $spec.dnsNames | regexFind "[.]svc[.][^,]+" | trimPrefix ".svc.") -}}
{{- else if hasKey $annotations "cozy-etcd.io/datastore" -}}
  {{- $name := get $annotations "cozy-etcd.io/datastore" -}}
  {{- $found = ternary (dict "dataStore.enabled" false) (dict "dataStore.enabled" true "dataStore.name" $name) (empty $name) -}}
{{- end -}}
{{- range $name, $value := $found -}}
  {{- $_ := set $.into $name (toJson $value) -}}
{{- end -}}
{{- end }}

{{/* etcd.adoption.setByFlags: matches the sentences of etcd.adoption.differences about the fields that etcd.adoption.values covers. */}}
{{- define "etcd.adoption.setByFlags" -}}
^\S+ \S+ has (spec\.(version|replicas|progressDeadline|storage|resources|options\.(quota|autoCompactionRetention)|affinity|tolerations|imagePullSecrets|additionalMetadata|duration|renewBefore|privateKey\.(algorithm|size)|dnsNames)|annotations\.cozy-etcd\.io/)
{{- end }}

{{/*
etcd.adoption.flags: {context, live, wanted}. The flags that give the live values, for a POSIX shell. Another size has another default
quota, so the quota comes with it.
*/}}
{{- define "etcd.adoption.flags" -}}
{{- $prefix := ternary "etcd." "" (contains "/charts/" .context.Template.BasePath) -}}{{/* as a subchart */}}
{{- $sizeDiffers := ne (get .live "size") (get .wanted "size") -}}
{{- range $name, $json := .live -}}
  {{- if or (ne $json (get $.wanted $name)) (and $sizeDiffers (eq $name "quotaBackendBytes")) -}}
    {{- if regexMatch `^"?[-.\w]+"?$` $json -}}
      {{- printf " --set %s%s=%s" $prefix $name (trimAll `"` $json) -}}
    {{- else -}}
      {{- printf " --set-json '%s%s=%s'" $prefix $name (replace "'" `'\''` $json) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
etcd.adoption.differences: {live, wanted}. One line for each field that differs. A field that only the live object has counts if a value
can set it; the others are defaults, or come from a restore. An uninstall reads the keep policy from the release, so that may differ.
*/}}
{{- define "etcd.adoption.differences" -}}
{{- $optional := `^spec\.(affinity|tolerations|resources|additionalMetadata|imagePullSecrets|topologySpreadConstraints|renewBefore|storage\.storageClassName)|^annotations\.cozy-etcd\.io/(changes|allow-downtime|defragment|isolate)` -}}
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
    {{- printf "%s %s has %s %s, these values give %s.\n" $.live.kind $.live.metadata.name $path $live $wanted -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.adoption.flatten: {into, path, value}. Adds each field as JSON under its path. A false or empty field counts as unset, unless it is the StorageClass. */}}
{{- define "etcd.adoption.flatten" -}}
{{- if kindIs "map" .value -}}
  {{- range $key, $value := .value -}}
    {{- include "etcd.adoption.flatten" (dict "into" $.into "path" (printf "%s.%s" $.path $key) "value" $value) -}}
  {{- end -}}
{{- else if or (not (has (toJson .value) (list "false" "null" "[]" `""`))) (eq .path "spec.storage.storageClassName") -}}
  {{- $_ := set .into .path (toJson .value) -}}
{{- end -}}
{{- end }}
