{{- include "etcd-controller.normalize" . -}}
{{- /*
The CRDs are templates rather than files of crds/, so that an upgrade updates them; the policy keeps them, and with them
every backup's record, when the release is uninstalled or makes them no more. Argo CD heeds it only in the first case, so it is told of the second. Those of
somebody else, such as Cozystack's, are left alone.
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
{{- $adopt := printf "; or, if that release is gone, make all that it left this one's: kubectl annotate --overwrite crd %s meta.helm.sh/release-name=%s meta.helm.sh/release-namespace=%s" (join " " $left) $.Release.Name $.Release.Namespace }}
{{- fail (printf "crds.%s: CustomResourceDefinition %s is there already and belongs to %s; set crds.%s to false%s" $value $crd.metadata.name $owner $value (ternary $adopt "" (contains "/" $owner))) }}
{{- end }}
{{- $_ := set $crd.metadata.annotations "helm.sh/resource-policy" "keep" }}
{{- $_ := set $crd.metadata.annotations "argocd.argoproj.io/sync-options" "Prune=false" }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
