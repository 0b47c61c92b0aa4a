{{- /* CEL expressions of the takeover policies. */}}

{{- /* Any ServiceAccount may be a driver. The controller's dry runs count too, because it tests the policies with them. */}}
{{- define "etcd-controller.cel.otherDriver" -}}
request.userInfo.username.startsWith('system:serviceaccount:') && (request.?dryRun.orValue(false) || !{{ include "etcd-controller.cel.controller" . }})
{{- end }}

{{- /* Narrows otherDriver to Cozystack's own, and those dry runs. A third party may still serve the kind Etcd with its own strategy. */}}
{{- define "etcd-controller.cel.builtIn" -}}
(request.userInfo.username.startsWith('system:serviceaccount:{{ .Values.controller.stockDriverNamespace }}:') || {{ include "etcd-controller.cel.controller" . }})
{{- end }}

{{- define "etcd-controller.cel.controller" -}}
(request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "etcd-controller.name" . }}')
{{- end }}

{{- /*
True once the controller has been ready, and has bound the Role cozy-etcd-takeover. A permission is the only state that a policy can read
besides its one parameter. An installed policy that does not ask for this permission has already taken over, so it stays true.
*/}}
{{- define "etcd-controller.cel.takenOver" -}}
{{- $installed := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "etcd-takeover.cozy-etcd.io" -}}
{{- if and $installed (not (contains "authorizer." (toJson $installed.spec))) -}}
true
{{- else -}}
authorizer.serviceAccount('{{ .Release.Namespace }}', '{{ include "etcd-controller.name" . }}').group('cozy-etcd.io').resource('takeover').namespace('{{ .Release.Namespace }}').check('use').allowed()
{{- end -}}
{{- end }}

{{- /* etcd-controller.cel.application: (list reference kind…). The reference is to a Cozystack application of one of the kinds. */}}
{{- define "etcd-controller.cel.application" -}}
({{ first . }}.kind in {{ toJson (rest .) }} && {{ first . }}.?apiGroup.orValue('') in ['', 'apps.cozystack.io'])
{{- end }}

{{- define "etcd-controller.cel.etcdStrategy" -}}
({{ . }}.kind == 'Etcd' && {{ . }}.?apiGroup.orValue('') == 'strategy.backups.cozystack.io')
{{- end }}

{{- /* The controller has started this BackupJob. */}}
{{- define "etcd-controller.cel.ourBackupJob" -}}
({{ include "etcd-controller.cel.application" (list (print . ".spec.applicationRef") "Etcd" "Kubernetes") }} && {{ . }}.?status.?conditions.orValue([]).exists(c, c.type == 'Resolved'))
{{- end }}

{{- define "etcd-controller.takeoverMessage" -}}
"etcd is backed up and restored by cozy-etcd: takeover.enabled of its chart etcd-controller"
{{- end }}
