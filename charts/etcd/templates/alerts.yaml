{{- include "etcd.checks.types" . -}}
{{- $replicas := int .Values.replicas }}
{{- if and $replicas (include "etcd.platform.scrapes" .) (include "etcd.platform.has" (dict "context" . "switch" "alerts" "kind" "monitoring.coreos.com/v1/PrometheusRule")) }}
{{- $namespace := .Release.Namespace }}
{{- $job := printf "job=\"%s/etcd-pod-scrape\"" $namespace }}
{{- $up := printf "up{%s}" $job }}
{{- $pod := "{{ $labels.pod }}" }}
{{- $scraped := printf "count(count_over_time(%s[90s]))" $up }}

{{- /*
The members' series end when their Pods are gone, and also when vmagent stops. In the second case, the series of VictoriaMetrics itself
end too. The range of 90s notices that before a query stops returning the last samples.
*/}}
{{- $scraperStopped := printf "(count(max_over_time(vm_app_version[1d])) unless count(count_over_time(vm_app_version[90s])) unless %s)" $scraped }}
{{- /* Each VMAlert of Cozystack loads the rules of all tenants. Only a store that has seen these members in the last week counts 0. */}}
{{- $responding := printf "((sum(%s) or 0 * count(max_over_time(%s[7d]))) unless %s)" $up $up $scraperStopped }}

{{- /* "by" is the label that identifies an alert within the tenant. "gap" is a query that returns a series while the input is missing. */}}
{{- $scrapedForRates := printf "(%s and count(count_over_time(%s[90s] offset 2m)))" $scraped $up }}
{{- $noScrape := printf "absent%s" $scrapedForRates }}
{{- $rules := list
  (dict "alert" "EtcdQuorumLost" "severity" "critical" "for" "3m" "gap" $scraperStopped
    "expr" (printf "%s < %d" $responding (add1 (div $replicas 2)))
    "summary" (printf "too few of %d members respond, so writes fail" $replicas))
  (dict "alert" "EtcdMemberMissing" "severity" "warning" "for" "15m" "gap" $scraperStopped
    "expr" (printf "%s < %d" $responding $replicas)
    "summary" (printf "fewer than %d members respond: the next failure may stop all writes" $replicas))
  (dict "alert" "EtcdNoLeader" "severity" "critical" "for" "1m"
    "gap" (printf "(absent(%s) or max(%s) == 0)" $scraped $up)
    "expr" (printf "max(etcd_server_has_leader{%s}) == 0" $job)
    "summary" "no member has a leader, so writes fail")
  (dict "alert" "EtcdMemberIsolated" "severity" "warning" "for" "1m" "by" "pod" "gap" $noScrape
    "expr" (printf "etcd_server_has_leader{%s} == 0 and on () max(etcd_server_has_leader{%s}) == 1" $job $job)
    "summary" (printf "member %s has no leader, but others have" $pod))
  (dict "alert" "EtcdLeaderChanges" "severity" "warning" "for" "15m" "by" "pod" "gap" $noScrape
    "expr" (printf "increase(etcd_server_leader_changes_seen_total{%s}[15m]) > 3" $job)
    "summary" (printf "member %s saw more than 3 leader changes in 15 minutes" $pod))
  (dict "alert" "EtcdDatabaseNearlyFull" "severity" "warning" "for" "10m" "by" "pod" "gap" $noScrape
    "expr" (printf "etcd_mvcc_db_total_size_in_bytes{%s} / etcd_server_quota_backend_bytes{%s} > 0.8" $job $job)
    "summary" (printf "the database of member %s takes more than 80 %% of its quota; at 100 %% writes stop" $pod))
  (dict "alert" "EtcdDiskSlow" "severity" "warning" "for" "10m" "by" "pod" "gap" $noScrape
    "expr" (printf "histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{%s}[5m])) > 0.5" $job)
    "summary" (printf "the disk of member %s takes more than half a second for a write" $pod))
}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: etcd-rules
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "etcd.labels" . | nindent 4 }}
spec:
  groups:
    - name: etcd
      rules:
        {{- range $rules }}
        {{- $by := .by | default "" }}
        {{- /* A gap could fill a wait of under ten minutes, so that one scrape raises an alert. Such an alert is kept only once it fires. */}}
        {{- $state := ternary `, alertstate="firing"` "" (regexMatch "^[0-9]m$" .for) }}
        {{- $active := printf "max by (%s) (ALERTS{alertname=%q, namespace=%q%s})" $by .alert $namespace $state }}
        - alert: {{ .alert }}
          {{- /* An active alert keeps its state during a gap, and while the scrapes of its member fail. */}}
          expr: |
            max by ({{ $by }}) ({{ .expr }})
            or ({{ $active }} and on () {{ .gap }})
            {{- if $by }}
            or ({{ $active }} and on (pod) min_over_time({{ $up }}[2m]) == 0)
            {{- end }}
          for: {{ .for }}
          labels:
            severity: {{ .severity }}
            service: cozy-etcd
            {{- /* Alertmanager groups alerts by namespace. Alerta merges those that have the same name and exported_instance. */}}
            namespace: {{ $namespace | quote }}
            exported_instance: {{ printf "%s/%s" $namespace (ternary $pod "etcd" (eq $by "pod")) | quote }}
          annotations:
            summary: {{ printf "etcd of %s: %s" $namespace .summary | quote }}
            runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#{{ .alert | lower }}
        {{- end }}
{{- end }}
