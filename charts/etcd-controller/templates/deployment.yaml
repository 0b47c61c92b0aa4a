{{- include "etcd-controller.normalize" . -}}
{{- include "etcd-controller.checks" . -}}
{{- include "etcd-controller.addStoreCA" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "etcd-controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "etcd-controller.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "etcd-controller.selector" . | nindent 8 }}
        {{- with include "etcd-controller.strings" .Values.podLabels | trim }}
        {{- . | nindent 8 }}
        {{- end }}
      {{- with include "etcd-controller.strings" .Values.podAnnotations | trim }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "etcd-controller.name" . }}
      {{- include "etcd-controller.pod" . | nindent 6 }}
      # Longer than the manager's grace period, in which it finishes the current write and releases the Lease.
      terminationGracePeriodSeconds: 45
      containers:
        - name: etcd-controller
          image: {{ include "etcd-controller.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - --plans={{ .Values.controller.plans }}
            {{- with .Values.controller.defaultPlanClass }}
            - --default-plan-class={{ . }}
            {{- end }}
            - --backup-deadline={{ .Values.controller.backupDeadline }}
            {{- with .Values.controller.operatorDeployment }}
            - --operator-deployment={{ . }}
            {{- end }}
            {{- with .Values.controller.credentialsSource }}
            - --credentials-source={{ . }}
            {{- end }}
            {{- with .Values.controller.dedicatedCredentialsSource }}
            - --dedicated-credentials-source={{ . }}
            {{- end }}
            - --mend-certificates={{ .Values.controller.mendCertificates }}
            {{- if not (kindIs "invalid" .Values.controller.maxChangingClusters) }}
            - --max-changing-clusters={{ .Values.controller.maxChangingClusters }}
            {{- end }}
            - --stock-driver-namespace={{ .Values.controller.stockDriverNamespace }}
            - --scratch-dir=/scratch
            - --scratch-limit={{ include "etcd-controller.scratchLimit" . }}
            {{- with include "etcd-controller.workers.flags" . | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- with .Values.controller.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if (((.Values.resources).limits).memory) }}
            # The controller keeps its memory use below this limit, and refuses work that does not fit.
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
            {{- end }}
            {{- include "etcd-controller.readerEnv" . | nindent 12 }}
            {{- if include "etcd-controller.workers.enabled" . }}
            {{- include "etcd-controller.workers.env" . | nindent 12 }}
            {{- end }}
            {{- range .Values.extraEnv }}
            {{- $variable := deepCopy . }}
            {{- if hasKey . "value" }}
            {{- $_ := set $variable "value" (include "etcd-controller.strings" (dict "value" .value) | fromYaml).value }}
            {{- end }}
            {{- toYaml (list $variable) | nindent 12 }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 8080}
            - {name: health, containerPort: 8081}
          livenessProbe:
            httpGet: {path: /healthz, port: health}
          readinessProbe:
            httpGet: {path: /readyz, port: health}
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: scratch, mountPath: /scratch}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        # For the snapshots that no worker Job handles. One above --scratch-limit is refused before anything is changed.
        - name: scratch
          {{- with .Values.scratch.volume }}
          {{- toYaml . | nindent 10 }}
          {{- else }}
          emptyDir:
            sizeLimit: {{ include "etcd-controller.scratchLimit" . | quote }}
          {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
