{{/* The DataStore is cluster-scoped, so two tenants can request the same name. */}}
{{- define "etcd.live.dataStore" -}}
{{- $name := include "etcd.dataStoreName" . -}}
{{- $store := lookup "kamaji.clastix.io/v1alpha1" "DataStore" "" $name -}}
{{- if $store -}}
  {{- $annotations := $store.metadata.annotations | default dict -}}
  {{- $owner := printf "%s/%s" (get $annotations "meta.helm.sh/release-namespace") (get $annotations "meta.helm.sh/release-name") -}}
  {{- if and (ne $owner "/") (ne $owner (printf "%s/%s" .Release.Namespace .Release.Name)) -}}
    {{- fail (printf "dataStore.name: DataStore %q belongs to the release %s; %s" $name $owner (include "etcd.live.dataStoreTaken" .)) -}}
  {{- end -}}
  {{- /* Helm refuses a DataStore without a release, but Flux adopts it, which would move its control planes to this etcd. */}}
  {{- $endpoints := dig "spec" "endpoints" list $store | join ", " -}}
  {{- if and (eq $owner "/") (not (contains (printf ".%s.svc" .Release.Namespace) $endpoints)) -}}
    {{- fail (printf "dataStore.name: DataStore %q already exists and points to %s; %s" $name $endpoints (include "etcd.live.dataStoreTaken" .)) -}}
  {{- end -}}
  {{- /* A deleted DataStore keeps working for as long as control planes use it, and their etcd must stay open to changes. */}}
  {{- if not (dig "status" "usedBy" list $store) -}}
    {{- $hint := printf "wait a moment. If it stays, Kamaji is older than 26.4.4 and does not finalize an unused DataStore. If no TenantControlPlane refers to it, run kubectl patch datastore %s --type=json -p '[{\"op\":\"remove\",\"path\":\"/metadata/finalizers\"}]'" $name -}}
    {{- include "etcd.live.terminating" (dict "kind" "DataStore" "object" $store "hint" $hint) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
etcd.live.dataStoreDeleted: "true" if the DataStore is Terminating, and control planes use it. The release then leaves it out, because Helm 4
and Flux would wait for it until they time out.
*/}}
{{- define "etcd.live.dataStoreDeleted" -}}
{{- include "etcd.live.served" . -}}
{{- $store := lookup "kamaji.clastix.io/v1alpha1" "DataStore" "" (include "etcd.dataStoreName" .) -}}
{{- if and (dig "metadata" "deletionTimestamp" "" $store) (dig "status" "usedBy" list $store) -}}
true
{{- end -}}
{{- end }}

{{/*
etcd.live.emptyEtcd: refuses to install an empty etcd for existing control planes. Their API servers would connect to it, and nodes and
controllers would act on a cluster without objects.
*/}}
{{- define "etcd.live.emptyEtcd" -}}
{{- $name := include "etcd.dataStoreName" . -}}
{{- $store := lookup "kamaji.clastix.io/v1alpha1" "DataStore" "" $name -}}
{{- $users := dig "status" "usedBy" list $store -}}
{{- if and $users (not (include "etcd.live.allowsEmptyEtcd" $store)) -}}
  {{- $stop := list -}}
  {{- range $users -}}
    {{- $stop = append $stop (printf "kubectl -n %s scale tenantcontrolplane/%s deployment/%[2]s --replicas=0" (dir .) (base .)) -}}
  {{- end -}}
  {{- fail (printf "DataStore %q is used by %s, but no EtcdCluster exists, so their API servers would get an empty etcd. First stop them: %s. Then permit the install: kubectl annotate --overwrite datastore %s cozy-etcd.io/allow-empty-etcd=true. Restore a Backup before you start them again: see %s#recreate-an-etcd" $name ($users | join ", ") ($stop | join "; ") $name (include "etcd.keep.manual" .)) -}}
{{- end -}}
{{- end }}

{{/* etcd.live.allowsEmptyEtcd: "true" if a DataStore has the annotation that permits an empty etcd. */}}
{{- define "etcd.live.allowsEmptyEtcd" -}}
{{- if has (dig "metadata" "annotations" "cozy-etcd.io/allow-empty-etcd" "" . | trim | lower) (list "true" "t" "yes" "y" "on" "1") -}}
true
{{- end -}}
{{- end }}

{{/*
etcd.live.dataStoreTaken: the remedy if the DataStore's name is taken. On Cozystack, Kubernetes applications always use the DataStore that
is named after the tenant's namespace. With another name, the install would succeed, but they would store their data in the other etcd.
*/}}
{{- define "etcd.live.dataStoreTaken" -}}
{{- if and .Values._namespace (eq (include "etcd.dataStoreName" .) .Release.Namespace) -}}
ask an administrator to free that name, and create no Kubernetes application until then. Another dataStore.name does not help: on Cozystack, this tenant's applications would still store their data in the other etcd. See {{ include "etcd.reserved.manual" . }}
{{- else -}}
set dataStore.name to a name of your own, or dataStore.enabled to false
{{- end -}}
{{- end }}

{{/*
Renaming or disabling the DataStore deletes the previous one. While control planes use it, it stays in Terminating, which cannot be
undone. With the keep policy, Helm would silently leave it behind instead. Its name is stored on the client Certificate (empty if there
was none), so that a tenant without a DataStore needs no permission to read DataStores. If the annotation is missing, the default
name is assumed.
*/}}
{{- define "etcd.live.renamed" -}}
{{- $name := ternary (include "etcd.dataStoreName" . | quote) "none" .Values.dataStore.enabled -}}
{{- $client := lookup "cert-manager.io/v1" "Certificate" .Release.Namespace "etcd-client" -}}
{{- $previousName := dig "metadata" "annotations" "cozy-etcd.io/datastore" .Release.Namespace $client -}}
{{- $served := or .Values.dataStore.enabled (.Capabilities.APIVersions.Has "kamaji.clastix.io/v1alpha1/DataStore") -}}
{{- if and (or .Release.IsUpgrade $client) $previousName $served (ne $name (quote $previousName)) -}}
  {{- $previous := lookup "kamaji.clastix.io/v1alpha1" "DataStore" "" $previousName -}}
  {{- $ours := eq (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $previous) .Release.Namespace -}}
  {{- $users := dig "status" "usedBy" list $previous -}}
  {{- if and $ours $users -}}
    {{- fail (printf "dataStore: these values give %s and delete DataStore %q, which %s use(s); revert the value, or move the TenantControlPlanes first" $name $previousName ($users | join ", ")) -}}
  {{- end -}}
  {{- $kept := eq (dig "metadata" "annotations" "helm.sh/resource-policy" "" $previous) "keep" -}}
  {{- if and $ours $kept (not $previous.metadata.deletionTimestamp) -}}
    {{- fail (printf "dataStore: these values give %s, but Helm would keep DataStore %q, which no control plane uses; revert the value, or run kubectl delete datastore %[2]s --wait=false, and try again" $name $previousName) -}}
  {{- end -}}
{{- end -}}
{{- end }}
