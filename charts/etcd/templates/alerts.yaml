{{- include "etcd.checks.types" . -}}
{{- $replicas := int .Values.replicas }}
{{- if and $replicas (include "etcd.platform.scrapes" .) (include "etcd.platform.has" (dict "context" . "switch" "alerts" "kind" "monitoring.coreos.com/v1/PrometheusRule")) }}
{{- $job := printf "job=\"%s/etcd-pod-scrape\"" .Release.Namespace }}
{{- /* Each VMAlert of Cozystack loads the rules of all tenants. Only a store that has seen these members in the last week counts 0. */}}
{{- $up := printf "(count(up{%s} == 1) or 0 * count(max_over_time(up{%s}[7d])))" $job $job }}
{{- $pod := "{{ $labels.pod }}" }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: etcd-rules
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" . | nindent 4 }}
spec:
  groups:
    - name: etcd
      rules:
        {{- range list
          (list "EtcdQuorumLost" "critical" "3m" (printf "%s < %d" $up (add1 (div $replicas 2))) (printf "too few of %d members respond, so writes fail" $replicas))
          (list "EtcdMemberMissing" "warning" "15m" (printf "%s < %d" $up $replicas) (printf "fewer than %d members respond: the next failure may stop all writes" $replicas))
          (list "EtcdNoLeader" "critical" "1m" (printf "etcd_server_has_leader{%s} == 0" $job) (printf "member %s has no leader" $pod))
          (list "EtcdLeaderChanges" "warning" "15m" (printf "increase(etcd_server_leader_changes_seen_total{%s}[15m]) > 3" $job) (printf "member %s saw more than 3 leader changes in 15 minutes" $pod))
          (list "EtcdDatabaseNearlyFull" "warning" "10m" (printf "etcd_mvcc_db_total_size_in_bytes{%s} / etcd_server_quota_backend_bytes{%s} > 0.8" $job $job) (printf "the database of member %s takes more than 80 %% of its quota; at 100 %% writes stop" $pod))
          (list "EtcdDiskSlow" "warning" "10m" (printf "histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{%s}[5m])) > 0.5" $job) (printf "the disk of member %s takes more than half a second for a write" $pod))
        }}
        - alert: {{ index . 0 }}
          expr: {{ index . 3 | quote }}
          for: {{ index . 2 }}
          labels:
            severity: {{ index . 1 }}
            {{- /* Alertmanager would merge the alerts of all tenants whose expression yields no labels. */}}
            namespace: {{ $.Release.Namespace | quote }}
          annotations:
            summary: {{ printf "etcd of %s: %s" $.Release.Namespace (index . 4) | quote }}
            runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/alerts.md#{{ index . 0 | lower }}
        {{- end }}
{{- end }}
