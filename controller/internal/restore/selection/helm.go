package selection

import (
	"strings"

	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// Helm stores each revision of a release in a Secret or ConfigMap, and repeats its status in a label.
const (
	helmRecordPrefix = "sh.helm.release.v1."
	helmStatusLabel  = "status"
)

// Field numbers of the labels in a protobuf object.
const (
	objectMetadata = 1
	metadataLabels = 11
	mapEntryKey    = 1
	mapEntryValue  = 2
)

func isHelmRelease(r ref) bool {
	isStorage := r.Resource == "secrets" || r.Resource == "configmaps"
	return isStorage && strings.HasPrefix(r.name, helmRecordPrefix)
}

// markedByHelm reports whether the record of a release shows that helm uninstall has begun.
func markedByHelm(value []byte) bool {
	status := labelOf(value, helmStatusLabel)
	return status == "uninstalling" || status == "uninstalled"
}

// labelOf returns a label of a stored object, or "" if that cannot be read.
func labelOf(value []byte, name string) string {
	if body := bodyOf(value); body != nil {
		for _, entry := range body.child(objectMetadata).children(metadataLabels) {
			if entry.text(mapEntryKey) == name {
				return entry.text(mapEntryValue)
			}
		}
		return ""
	}
	var stored struct {
		Metadata struct {
			Labels map[string]string `json:"labels"`
		} `json:"metadata"`
	}
	if err := utiljson.Unmarshal(value, &stored); err != nil {
		return ""
	}
	return stored.Metadata.Labels[name]
}
