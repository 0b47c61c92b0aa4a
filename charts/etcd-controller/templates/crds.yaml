{{- include "etcd-controller.normalize" . -}}
{{- /*
The CRDs are templates rather than files in crds/, so that an upgrade updates them. The keep policy preserves them, and with them all
Backups, on uninstall or when they are disabled. Argo CD honors it only on uninstall, so it also gets Prune=false. CRDs with another
owner, such as Cozystack, are not adopted.
*/ -}}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- $value := ternary "ops" "install" (hasSuffix "cozy-etcd.io" $crd.spec.group) }}
{{- if index $.Values.crds $value }}
{{- $there := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $crd.metadata.name }}
{{- $owner := include "etcd-controller.owner" $there }}
{{- if and $there (ne $owner (printf "%s/%s" $.Release.Namespace $.Release.Name)) }}
{{- $left := list }}
{{- range $other, $_ := $.Files.Glob "files/crds/*.yaml" }}
{{- $name := ($.Files.Get $other | fromYaml).metadata.name }}
{{- if eq $owner (include "etcd-controller.owner" (lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $name)) }}{{ $left = append $left $name }}{{ end }}
{{- end }}
{{- $adopt := printf "; or, if that release is gone, adopt its CRDs: kubectl annotate --overwrite crd %s meta.helm.sh/release-name=%s meta.helm.sh/release-namespace=%s" (join " " $left) $.Release.Name $.Release.Namespace }}
{{- fail (printf "crds.%s: CustomResourceDefinition %s already exists and belongs to %s; set crds.%s to false%s" $value $crd.metadata.name $owner $value (ternary $adopt "" (contains "/" $owner))) }}
{{- end }}
{{- $_ := set $crd.metadata.annotations "helm.sh/resource-policy" "keep" }}
{{- $_ := set $crd.metadata.annotations "argocd.argoproj.io/sync-options" "Prune=false" }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
