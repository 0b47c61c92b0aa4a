package kube

import (
	"strconv"
	"strings"
)

// Helm stores a record of each revision of a release in a Secret or ConfigMap, and repeats its status in a label.
const (
	helmRecordPrefix = "sh.helm.release.v1."
	helmStatusLabel  = "status"
)

// IsHelmRelease reports whether an object is the record of a Helm release.
func IsHelmRelease(r Ref) bool {
	return r.IsSecretOrConfigMap() && strings.HasPrefix(r.Name, helmRecordPrefix)
}

// PreviousHelmRecord returns the record of the release's previous revision. The name of a record ends with ".v" and the
// number of its revision.
func PreviousHelmRecord(r Ref) (previous Ref, found bool) {
	const separator = ".v"
	numberStart := strings.LastIndex(r.Name, separator) + len(separator)
	number, err := strconv.Atoi(r.Name[numberStart:])
	if err != nil || number <= 1 {
		return Ref{}, false
	}
	return Ref{Place: r.Place, Name: r.Name[:numberStart] + strconv.Itoa(number-1)}, true
}

// MarkedByHelm reports whether the record of a release shows that helm uninstall has begun.
func MarkedByHelm(value []byte) bool {
	status := labelOf(value, helmStatusLabel)
	return status == "uninstalling" || status == "uninstalled"
}

// labelOf returns a label of a stored object. It returns "" if the label is missing or the object cannot be read.
func labelOf(value []byte, name string) string {
	if body := bodyOf(value); body != nil {
		return protobufLabel(body, name)
	}
	return jsonLabel(value, name)
}

func protobufLabel(body message, name string) string {
	for _, entry := range body.child(objectMetadata).children(metadataLabels) {
		if entry.text(mapEntryKey) == name {
			return entry.text(mapEntryValue)
		}
	}
	return ""
}

func jsonLabel(value []byte, name string) string {
	var labeled struct {
		Metadata struct {
			Labels map[string]string `json:"labels"`
		} `json:"metadata"`
	}
	if err := unmarshalJSON(value, &labeled); err != nil {
		return ""
	}
	return labeled.Metadata.Labels[name]
}
