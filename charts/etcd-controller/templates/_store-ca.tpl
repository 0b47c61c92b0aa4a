{{- /* etcd-controller.storeCA: store.caBundle as PEM, or nothing. It also accepts base64, as in the caBundle fields of Kubernetes. */}}
{{- define "etcd-controller.storeCA" -}}
{{- $bundle := (.Values.store).caBundle | default "" | trim -}}
{{- if and $bundle (not (contains "-----BEGIN" $bundle)) }}{{ $bundle = $bundle | nospace | b64dec | trim }}{{ end -}}
{{- if contains "PRIVATE KEY" $bundle -}}
  {{- fail "store.caBundle contains a private key, and would be copied into each tenant's namespace; keep only the certificates" -}}
{{- end -}}
{{- $complete := regexFindAll "(?m)^-----BEGIN CERTIFICATE-----\r?\n[A-Za-z0-9+/=\r\n]+\n-----END CERTIFICATE-----\r?$" $bundle -1 -}}
{{- if and $bundle (or (not $complete) (ne (len $complete) (len (regexFindAll "-----BEGIN" $bundle -1)))) -}}
  {{- fail "store.caBundle is not a list of PEM certificates; give the file's content with its line breaks, as with --set-file store.caBundle=ca.crt" -}}
{{- end -}}
{{- $bundle -}}
{{- end }}

{{- /* etcd-controller.mutatingPolicyAPI: the newest API version in which the cluster serves MutatingAdmissionPolicy, or nothing. */}}
{{- define "etcd-controller.mutatingPolicyAPI" -}}
{{- $newest := "" -}}
{{- range list "v1alpha1" "v1beta1" "v1" -}}
  {{- $version := print "admissionregistration.k8s.io/" . -}}
  {{- if $.Capabilities.APIVersions.Has (print $version "/MutatingAdmissionPolicy") }}{{ $newest = $version }}{{ end -}}
{{- end -}}
{{- $newest -}}
{{- end }}

{{- /*
etcd-controller.addStoreCA adds the CA bundle to the values of the Deployment, after their checks, and renders nothing. The checksum
restarts the controller, which reads the bundle and looks for the policy API only when it starts.
*/}}
{{- define "etcd-controller.addStoreCA" -}}
{{- with include "etcd-controller.storeCA" . -}}
  {{- $values := $.Values -}}
  {{- $checksum := print . (include "etcd-controller.mutatingPolicyAPI" $) | sha256sum -}}
  {{- $volume := dict "name" "cozy-etcd-store-ca" "configMap" (dict "name" (print (include "etcd-controller.name" $) "-ca")) -}}
  {{- $mount := dict "name" $volume.name "mountPath" "/etc/cozy-etcd/store-ca" "readOnly" true -}}
  {{- $_ := set $values "podAnnotations" (merge (dict "checksum/store-ca" $checksum) ($values.podAnnotations | default dict)) -}}
  {{- $_ := set $values "extraVolumes" (append ($values.extraVolumes | default list) $volume) -}}
  {{- $_ := set $values "extraVolumeMounts" (append ($values.extraVolumeMounts | default list) $mount) -}}
  {{- $flag := printf "--store-ca-bundle=%s/ca.crt" $mount.mountPath -}}
  {{- $_ := set $values.controller "extraArgs" (append ($values.controller.extraArgs | default list) $flag) -}}
{{- end -}}
{{- end }}
