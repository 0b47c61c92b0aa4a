{{- /* Renders no object. Disabling the etcd chart deletes the data, or leaves its kept objects behind, and its own checks no longer run. */}}
{{- if and .Release.IsUpgrade (not .Values.install.etcd) (.Capabilities.APIVersions.Has "etcd-operator.cozystack.io/v1alpha2/EtcdCluster") }}
{{- $cluster := lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" .Release.Namespace "etcd" }}
{{- $kept := dig "metadata" "annotations" "helm.sh/resource-policy" "" (lookup "v1" "Service" .Release.Namespace "etcd-voters") }}
{{- if or (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $cluster) .Release.Name) (and $kept (eq .Release.Name "etcd")) }}
{{- fail (printf "install.etcd: false removes the etcd from the release; set it to true. To delete the etcd and its data, first upgrade with etcd.keepOnUninstall=false (in GitOps mode, etcd.gitops.deletionPolicy=Delete), and then run: kubectl -n %s delete etcdcluster etcd" .Release.Namespace) }}
{{- end }}
{{- end }}
{{- /* With --reuse-values, a subchart still gets its own new defaults, so the controller's chart cannot see that its image.digest is old. */}}
{{- $controller := index .Subcharts "etcd-controller" }}
{{- if and $controller (not .Values.install.currentDefaults) }}
{{- $digest := $controller.Values.image.digest }}
{{- if and $digest (ne $digest (index $controller.Chart.Annotations "cozy-etcd.io/image-digest")) }}
{{- fail (printf "etcd-controller.image.digest: %s comes with the values of another version of this chart, so the controller would not be upgraded; replace --reuse-values with --reset-then-reuse-values" $digest) }}
{{- end }}
{{- end }}
