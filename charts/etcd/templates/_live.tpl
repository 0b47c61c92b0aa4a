{{/*
Checks of an upgrade against existing objects. Without cluster access (helm template), lookups are empty and all checks pass.
*/}}
{{- define "etcd.live.checks" -}}
{{- include "etcd.live.served" . -}}
{{- $cluster := lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" .Release.Namespace (include "etcd.name" .) -}}
{{- if $cluster -}}
  {{- include "etcd.live.terminating" (dict "kind" "EtcdCluster" "object" $cluster "hint" "wait until it is gone") -}}
  {{- include "etcd.live.abandoned" $cluster -}}
  {{- include "etcd.live.overridden" (dict "context" . "cluster" $cluster) -}}
  {{- include "etcd.live.security" (dict "context" . "spec" $cluster.spec) -}}
  {{- /* It names all values that differ. The later checks would refuse them one by one, and advise a new etcd. */ -}}
  {{- include "etcd.live.adoption" (dict "context" . "cluster" $cluster) -}}
  {{- include "etcd.live.storage" (dict "context" . "cluster" $cluster "storage" ($cluster.spec.storage | default dict)) -}}
  {{- include "etcd.live.version" (dict "context" . "cluster" $cluster) -}}
{{- end -}}
{{- include "etcd.live.size" (dict "context" . "cluster" $cluster) -}}
{{- if $cluster -}}
  {{- include "etcd.live.memory" (dict "context" . "cluster" $cluster) -}}
{{- end -}}
{{- include "etcd.live.caKey" . -}}
{{- include "etcd.live.leftovers" . -}}
{{- if .Values.dataStore.enabled -}}
  {{- include "etcd.live.dataStore" . -}}
  {{- if and .Release.IsInstall (not $cluster) -}}
    {{- include "etcd.live.emptyEtcd" . -}}
  {{- end -}}
{{- end -}}
{{- include "etcd.live.reserved" . -}}
{{- include "etcd.live.renamed" . -}}
{{- include "etcd.live.gitopsDisabled" . -}}
{{- include "etcd.live.etcdDeleted" . -}}
{{- include "etcd.live.keepConflict" . -}}
{{- if not $cluster -}}
  {{- include "etcd.live.adoption" (dict "context" . "cluster" $cluster) -}}
{{- end -}}
{{- end }}

{{/*
A lookup of an unknown kind fails without a remedy, so the kinds are checked first. Without a server, APIVersions lists no kinds and
the check is skipped.
*/}}
{{- define "etcd.live.served" -}}
{{- if .Capabilities.APIVersions.Has "v1/Secret" -}}
  {{- $kinds := dict "etcd-operator.cozystack.io/v1alpha2/EtcdCluster" "install the cozystack etcd-operator, v0.5.6 or later" "cert-manager.io/v1/Certificate" "install cert-manager, 1.18 or later" -}}
  {{- if .Values.dataStore.enabled -}}
    {{- $_ := set $kinds "kamaji.clastix.io/v1alpha1/DataStore" "install Kamaji, or set dataStore.enabled to false" -}}
  {{- end -}}
  {{- if (.Values.gitops | default dict).enabled -}}
    {{- $_ := set $kinds "gitops.cozy-etcd.io/v1alpha1/Etcd" "upgrade charts/etcd-controller, which installs it, or set gitops.enabled to false" -}}
  {{- end -}}
  {{- if (.Values.autoscaling | default dict).enabled -}}
    {{- $_ := set $kinds "autoscaling.cozy-etcd.io/v1alpha1/EtcdAutoscaler" "upgrade charts/etcd-controller, which installs it, or set autoscaling.enabled to false" -}}
  {{- end -}}
  {{- range $kind, $remedy := $kinds -}}
    {{- if not ($.Capabilities.APIVersions.Has $kind) -}}
      {{- fail (printf "the cluster does not serve %s: %s" $kind $remedy) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.live.quota: the quota of the running EtcdCluster in bytes, or nothing if a cluster without data gets a smaller size. */}}
{{- define "etcd.live.quota" -}}
{{- include "etcd.live.served" . -}}
{{- $cluster := lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" .Release.Namespace (include "etcd.name" .) -}}
{{- $liveSize := include "etcd.live.bytes" (dig "spec" "storage" "size" "0" $cluster) -}}
{{- $smaller := lt (include "etcd.storageBytes" . | int64) (int64 $liveSize) -}}
{{- $shrinks := and $smaller (not (include "etcd.live.sizeIsAutoscaled" .)) -}}
{{- if not (and $shrinks (include "etcd.live.awaitsFirstStart" $cluster)) -}}
  {{- include "etcd.quantity.text" (dig "spec" "options" "quotaBackendBytes" "" $cluster) -}}
{{- end -}}
{{- end }}

{{/*
etcd.live.refuse: {value, field, live, wanted, remedy, previous}. previous explains how to write the live value, if that is not obvious.
*/}}
{{- define "etcd.live.refuse" -}}
{{- fail (printf "%s: the running EtcdCluster has %s %s, these values give %s. The field is immutable, so the change needs backup + restore: %s; or revert the value%s" .value .field .live .wanted (get . "remedy" | default (printf "recreate the etcd with the new values (%s#recreate-an-etcd)" (include "etcd.keep.manual" .))) (get . "previous")) -}}
{{- end }}

{{- define "etcd.live.storage" -}}
{{- $wanted := include "etcd.storageClassName" .context | fromYaml -}}
{{- $liveText := ternary (get .storage "storageClassName" | toString | quote) "unset" (hasKey .storage "storageClassName") -}}
{{- $wantedText := ternary (get $wanted "storageClassName" | toString | quote) "unset" (hasKey $wanted "storageClassName") -}}
{{- $migrates := and (get $wanted "storageClassName") (not (include "etcd.cluster.rendered" .context)) -}}
{{- if and (ne $liveText $wantedText) (not $migrates) -}}
  {{- $remedy := include "etcd.live.deleteIfEmpty" .cluster -}}
  {{- if get $wanted "storageClassName" -}}
    {{- if eq $liveText "unset" -}}
      {{- include "etcd.live.namesDefaultClass" (dict "context" .context "class" $wanted.storageClassName) -}}
    {{- end -}}
    {{- $remedy = $remedy | default "run an EtcdOpsRequest of type StorageMigration first" -}}
  {{- end -}}
  {{- include "etcd.live.refuse" (dict "value" "storageClass" "field" "spec.storage.storageClassName" "live" $liveText "wanted" $wantedText
    "remedy" $remedy "previous" (get (dict "unset" ", which is empty" "\"\"" ", which is \"-\"") $liveText)) -}}
{{- end -}}
{{- with get .storage "medium" -}}
  {{- include "etcd.live.refuse" (dict "value" "size" "field" "spec.storage.medium" "live" (quote .) "wanted" "a volume") -}}
{{- end -}}
{{- end }}

{{/*
etcd.live.namesDefaultClass: {context, class}. Fails if the EtcdCluster names no StorageClass, and all its volumes got this class as the
default. The usual remedy does not apply then, because the controller denies a StorageMigration that changes nothing.
*/}}
{{- define "etcd.live.namesDefaultClass" -}}
{{- $namespace := .context.Release.Namespace -}}
{{- $classes := list -}}
{{- range dig "items" list (lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdMember" $namespace "") -}}
  {{- $claimName := dig "status" "pvcName" "" . -}}
  {{- if and $claimName (eq .spec.clusterName (include "etcd.name" $)) -}}
    {{- with lookup "v1" "PersistentVolumeClaim" $namespace $claimName -}}
      {{- $classes = append $classes (dig "spec" "storageClassName" "" .) | uniq -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if deepEqual $classes (list .class) -}}
  {{- fail (printf "storageClass: all volumes already have StorageClass %q, so there is nothing to migrate. The running EtcdCluster was created without spec.storage.storageClassName, and that field is immutable; leave storageClass empty" .class) -}}
{{- end -}}
{{- end }}

{{- define "etcd.live.security" -}}
{{- $wanted := include "etcd.clusterTLS" .context | fromYaml -}}
{{- $live := get .spec "tls" | default dict -}}
{{- if ne (toJson $live) (toJson $wanted) -}}
  {{- include "etcd.live.refuse" (dict "value" "tls" "field" "spec.tls" "live" (toJson $live) "wanted" (toJson $wanted)) -}}
{{- end -}}
{{- with get .spec "auth" -}}
  {{- include "etcd.live.refuse" (dict "value" "auth" "field" "spec.auth" "live" (toJson .) "wanted" "none") -}}
{{- end -}}
{{- end }}

{{/* A terminating object would be patched and then disappear, and nothing would recreate it. */}}
{{- define "etcd.live.terminating" -}}
{{- with .object.metadata.deletionTimestamp -}}
  {{- fail (printf "%s %q is being deleted since %s (finalizers: %s); %s, then try again" $.kind $.object.metadata.name . ($.object.metadata.finalizers | default (list "none") | join ", ") $.hint) -}}
{{- end -}}
{{- end }}
