{{- /* Renders no object. Disabling the etcd chart deletes its objects and the data, and its own checks no longer run. */}}
{{- if and .Release.IsUpgrade (not .Values.install.etcd) (.Capabilities.APIVersions.Has "etcd-operator.cozystack.io/v1alpha2/EtcdCluster") }}
{{- $cluster := lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" .Release.Namespace "etcd" }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $cluster) .Release.Name }}
{{- fail (printf "install.etcd: false deletes the running EtcdCluster and its data; set it to true, or, if that is wanted, first: kubectl -n %s delete etcdcluster etcd" .Release.Namespace) }}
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
