{{- include "etcd-controller.normalize" . -}}
{{- /* The map is missing if it is set to null, or if --reuse-values keeps values without it. */}}
{{- if dig "enabled" false (.Values.prometheusRule | default dict) }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "etcd-controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (include "etcd-controller.strings" .Values.prometheusRule.labels | fromYaml) (include "etcd-controller.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    - name: cozy-etcd
      rules:
        {{- /*
        A failed scrape ends the series at once. If the scraper stops, queries return the last samples for five minutes, so the range notices
        that earlier. A new leader needs some time to read all Backups, mirrors and change logs.
        */}}
        {{- $leaderSince := "cozy_etcd_leader_since_timestamp_seconds" }}
        {{- $controllerIsScraped := printf "max(%s and count_over_time(%s[90s]))" $leaderSince $leaderSince }}
        {{- $controllerIsWarm := printf "time() - %s > 180" $controllerIsScraped }}
        {{- range .Files.Get "files/alerts.yaml" | replace "cozy-etcd-system" .Release.Namespace | fromYamlArray }}
        {{- $by := join ", " .by }}

        {{- /* A gap could fill a wait of under ten minutes, so that one scrape raises an alert. A longer wait must survive restarts. */}}
        {{- $waitsBriefly := regexMatch "^[0-9]m$" (.for | default "") }}
        {{- $state := ternary `alertstate="firing"` "" $waitsBriefly }}
        {{- $active := list (printf "alertname=%q" .alert) $state .keep | compact | join ", " }}
        {{- $evidence := .evidence | default (ternary $controllerIsWarm $controllerIsScraped (.warmUp | default false)) }}
        {{- $current := printf "max by (%s) (\n%s\n)" $by (trim .expr | indent 2) }}
        {{- $kept := printf "max by (%s) (ALERTS{%s}) unless on () (%s)" $by $active $evidence }}
        {{- $rule := pick . "alert" "for" "labels" "annotations" }}
        {{- $_ := set $rule "expr" (printf "%s\nor (%s)\n" $current $kept) }}

        {{- /* Alerta merges the alerts that have the same name and exported_instance, and closes them together. */}}
        {{- $resource := list }}
        {{- range .by }}
        {{- $resource = append $resource (printf "{{ $labels.%s }}" .) }}
        {{- end }}
        {{- $_ = set $rule.labels "exported_instance" (join "/" $resource | default "etcd-controller") }}
        {{- $_ = set $rule.labels "service" "cozy-etcd" }}

        {{- $runbooks := "https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md" }}
        {{- $_ = set $rule.annotations "runbook_url" (print $runbooks "#" (lower .alert)) }}
        {{- list $rule | toYaml | nindent 8 }}
        {{- end }}
{{- end }}
