{{- include "etcd-controller.normalize" . -}}
{{- $writer := include "etcd-controller.writer" . | fromJson -}}
{{- /* The CA bundle is added to a copy, because the controller's Deployment may be rendered before or after this one. */ -}}
{{- $values := deepCopy .Values -}}
{{- include "etcd-controller.addStoreCA" (dict "Values" $values "Release" .Release "Capabilities" .Capabilities) -}}
{{- range $shard := until (ternary (int $writer.shards) 0 $writer.enabled) }}
{{- $selector := set (include "etcd-controller.writer.selector" $ | fromYaml) "app.kubernetes.io/component" (print "shard-" $shard) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "etcd-controller.writer.name" $ }}-{{ $shard }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- merge dict $selector (include "etcd-controller.writer.labels" $ | fromYaml) | toYaml | nindent 4 }}
spec:
  replicas: 1
  # The new Pod watches before the old one stops. Two writers of one log agree.
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge dict $selector (include "etcd-controller.strings" $values.podLabels | fromYaml) | toYaml | nindent 8 }}
      {{- with include "etcd-controller.strings" $values.podAnnotations | trim }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "etcd-controller.writer.name" $ }}
      {{- include "etcd-controller.writer.pod" $ | nindent 6 }}
      # Longer than the writer's grace period, in which it stores what it has received.
      terminationGracePeriodSeconds: 45
      containers:
        - name: writer
          image: {{ include "etcd-controller.image" $ | quote }}
          imagePullPolicy: {{ $values.image.pullPolicy }}
          args:
            - write-change-log
            - --shards={{ int $writer.shards }}
            - --shard={{ $shard }}
            {{- range uniq $values.controller.extraArgs }}
            {{- if regexMatch "^--?(store-ca-bundle=|etcd-resolve=|zap-)" . }}
            - {{ . | quote }}
            {{- end }}
            {{- end }}
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if ($writer.resources.limits).memory }}
            # The writer derives the size of its buffers from this limit.
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
            {{- end }}
            {{- range $values.extraEnv }}
            {{- if hasKey . "value" }}
            {{- $_ := set . "value" (include "etcd-controller.strings" (dict "value" .value) | fromYaml).value }}
            {{- end }}
            {{- toYaml (list .) | nindent 12 }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 8080}
            - {name: health, containerPort: 8081}
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            timeoutSeconds: 5
          resources:
            {{- toYaml $writer.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          {{- with $values.extraVolumeMounts }}
          volumeMounts:
            {{- toYaml (uniq .) | nindent 12 }}
          {{- end }}
      {{- with $values.extraVolumes }}
      volumes:
        {{- toYaml (uniq .) | nindent 8 }}
      {{- end }}
      {{- with ($values.affinity).nodeAffinity }}
      # Not the Pod affinities, which are meant for the controller's replicas.
      affinity:
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
      {{- end }}
{{- end }}
