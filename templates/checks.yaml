{{- /* Renders no object. Disabling the etcd chart deletes its objects and the data, and its own checks no longer run. */}}
{{- if and .Release.IsUpgrade (not .Values.install.etcd) (.Capabilities.APIVersions.Has "etcd-operator.cozystack.io/v1alpha2/EtcdCluster") }}
{{- $cluster := lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" .Release.Namespace "etcd" }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $cluster) .Release.Name }}
{{- fail (printf "install.etcd: false deletes the running EtcdCluster and its data; set it to true, or, if that is wanted, first: kubectl -n %s delete etcdcluster etcd" .Release.Namespace) }}
{{- end }}
{{- end }}
