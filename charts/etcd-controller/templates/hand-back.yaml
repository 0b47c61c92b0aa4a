{{- include "etcd-controller.normalize" . -}}
{{- /*
Before the chart goes, or leaves etcds to Cozystack's driver again, this waits until no job that the controller has begun is under way: a restore that has deleted its cluster
brings it back first, and so does a member that an EtcdOpsRequest has restarted. While the Job is there, the controller begins nothing new; so it stays for a minute after its end, in which the release is deleted. It has an account of
its own, as an uninstall that was broken off has taken the controller's. Argo CD runs it before a deletion from 3.3 on. Skip keeps it out of each sync there: it would take pre-upgrade
for one, and stop new jobs for a minute. Delete=false keeps the Job while Argo CD deletes the controller, which would else begin what had to wait.
*/ -}}
{{- $name := printf "%s-finish" (include "etcd-controller.name" .) }}
{{- $hook := dict "helm.sh/hook" (ternary "pre-delete" "pre-delete,pre-upgrade" (dig "enabled" true (.Values.takeover | default dict))) "argocd.argoproj.io/hook" "PreDelete,Skip" }}
{{- $rights := merge (dict "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") $hook }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    {{- toYaml $rights | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    {{- toYaml $rights | nindent 4 }}
rules:
  - {apiGroups: [backups.cozystack.io], resources: [backupjobs, restorejobs], verbs: [list]}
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
    {{- toYaml $rights | nindent 4 }}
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
        # Not those by which the controller's own Pods are found.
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
