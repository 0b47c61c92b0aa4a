# The start of each dashboard. See templates/_dashboard.tpl.
schemaVersion: 39
tags: [cozy-etcd]
editable: false
graphTooltip: 1
refresh: 1m
links:
  - {type: dashboards, title: cozy-etcd, tags: [cozy-etcd], includeVars: true, keepTime: true}

anchors:
  - &datasource {name: datasource, label: Data source, type: datasource, query: prometheus, refresh: 1}

  - &row {type: row, collapsed: false, gridPos: {w: 24, h: 1}}
  - &stat
    type: stat
    gridPos: {w: 3, h: 4}
    options: {colorMode: value, graphMode: none, reduceOptions: {calcs: [lastNotNull]}}
  - &graph
    type: timeseries
    gridPos: {w: 8, h: 8}
    options: {legend: {showLegend: true, displayMode: list, placement: bottom}, tooltip: {mode: multi, sort: desc}}
  - &table {type: table, gridPos: {w: 12, h: 6}}

  # Field defaults.
  - &plain {color: {mode: fixed, fixedColor: text}}
  - &problems {noValue: None, thresholds: {mode: absolute, steps: [{color: green, value: null}, {color: red, value: 1}]}}
  - &backupAge {mode: absolute, steps: [{color: green, value: null}, {color: red, value: 93600}]}
  - &quotaUsed {mode: absolute, steps: [{color: green, value: null}, {color: orange, value: 0.8}, {color: red, value: 0.95}]}
  - &count {defaults: {min: 0, decimals: 0}}
  - &seconds {defaults: {unit: s, min: 0}}
  - &bytes {defaults: {unit: bytes, min: 0}}
  - &perSecond {defaults: {unit: ops, min: 0}}

  # Tables.
  - &labelsOnly [{id: organize, options: {excludeByName: {Time: true, Value: true}}}]
  - &withWait [{id: organize, options: {excludeByName: {Time: true}, renameByName: {Value: for}}}]
  - &tenantLink
    matcher: {id: byName, options: namespace}
    properties:
      - id: links
        value:
          - title: Open the tenant's dashboard
            url: /d/cozy-etcd-tenant?var-namespace=${__value.raw}&${datasource:queryparam}&${__url_time_range}
  - &list {defaults: {noValue: None}, overrides: [*tenantLink]}
  - &waits
    defaults: {noValue: None}
    overrides:
      - *tenantLink
      - {matcher: {id: byName, options: for}, properties: [{id: unit, value: s}]}

