package report

import (
	"crypto/sha256"
	"encoding/hex"
)

// A tenant's namespace may hold any ConfigMap; those of others are never written, as an owner of another UID shows.
// +kubebuilder:rbac:groups="",resources=configmaps,verbs=get;create;patch
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list

const reportSuffix = "-report"

// ReportName is the ConfigMap of a job. A name that would be too long is cut, and a digest keeps it apart from others that begin alike.
func ReportName(job string) string {
	if len(job)+len(reportSuffix) <= maxName {
		return job + reportSuffix
	}
	sum := sha256.Sum256([]byte(job))
	mark := "." + hex.EncodeToString(sum[:5])
	return job[:maxName-len(reportSuffix)-len(mark)-1] + "x" + mark + reportSuffix
}
