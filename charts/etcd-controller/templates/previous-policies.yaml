{{- /*
Keeps the fence up during the upgrade from a version whose fence reads Leases. The objects are hooks, so Helm creates them before it
changes the fence, and neither Helm nor Flux misses them when the controller deletes them.
*/ -}}
{{- $fence := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "etcd-restore-fence.cozy-etcd.io" -}}
{{- if dig "spec" "paramKind" "" ($fence | default dict) }}
{{ .Files.Get "files/previous-policies.yaml" }}
{{- end }}
