package kube

import corev1 "k8s.io/api/core/v1"

// ConfigMapData returns the data of a stored ConfigMap, or nil if it is encrypted or invalid.
func ConfigMapData(value []byte) map[string]string {
	configMap := &corev1.ConfigMap{}
	if !IsProtobuf(value) || configMap.Unmarshal(bodyOf(value)) != nil {
		return nil
	}
	return configMap.Data
}
