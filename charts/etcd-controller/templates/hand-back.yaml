{{- include "etcd-controller.normalize" . -}}
{{- /*
Before an uninstall, or before etcds return to Cozystack's built-in driver, this hook waits for the controller's operations in
progress, so that no cluster stays deleted and no member stays down. The controller starts nothing new while the Job exists, so the Job
stays for a minute after it finishes, while the release is deleted. It has its own ServiceAccount, because an interrupted uninstall may
have deleted the controller's. Argo CD 3.3 and later runs it before a deletion. Skip keeps Argo CD from running the pre-upgrade hook in
every sync, which would block new jobs for a minute. Delete=false keeps the Job while Argo CD deletes the controller, which would
otherwise start the waiting jobs.
*/ -}}
{{- $name := printf "%s-finish" (include "etcd-controller.name" .) }}
{{- $hook := dict "helm.sh/hook" (ternary "pre-delete" "pre-delete,pre-upgrade" (dig "enabled" true (.Values.takeover | default dict))) "argocd.argoproj.io/hook" "PreDelete,Skip" }}
{{- $rbac := merge (dict "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") $hook }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    {{- toYaml $rbac | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    {{- toYaml $rbac | nindent 4 }}
rules:
  - {apiGroups: [backups.cozystack.io], resources: [backupjobs, restorejobs], verbs: [list]}
  - {apiGroups: [backups.cozystack.io], resources: [backups], verbs: [get]}
  - {apiGroups: [etcd-operator.cozystack.io], resources: [etcdmembers], verbs: [list]}
  - {apiGroups: [ops.cozy-etcd.io], resources: [etcdopsrequests], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    {{- toYaml $rbac | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
    cozy-etcd.io/hand-back: "true"
  annotations:
    {{- toYaml (merge (dict "helm.sh/hook-delete-policy" "before-hook-creation" "helm.sh/hook-output-log-policy" "hook-failed" "argocd.argoproj.io/sync-options" "Delete=false") $hook) | nindent 4 }}
spec:
  ttlSecondsAfterFinished: 60
  template:
    metadata:
      labels:
        # Must not match the selector of the controller's Pods.
        app.kubernetes.io/name: etcd-controller-finish
        {{- with include "etcd-controller.strings" .Values.podLabels | trim }}
        {{- . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "etcd-controller.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: finish
          image: {{ include "etcd-controller.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [--hand-back, --namespace={{ .Release.Namespace }}]
          terminationMessagePolicy: FallbackToLogsOnError
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
