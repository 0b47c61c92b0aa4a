package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// EtcdRestoreReport says what the RestoreJob with the same name changes. It has the data of the job's report ConfigMap,
// for users who may not read ConfigMaps, and is deleted with the job.
// +kubebuilder:object:root=true
type EtcdRestoreReport struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Data has the keys report.txt and report.json.
	Data map[string]string `json:"data,omitempty"`
}

// EtcdRestoreReportList is a list of EtcdRestoreReport.
// +kubebuilder:object:root=true
type EtcdRestoreReportList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EtcdRestoreReport `json:"items"`
}
