package checkpoint

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
)

// DownloadCheck is the state of the check that a new member can download its snapshot.
type DownloadCheck struct {
	// FailingSince is when the creation of the check's Pod first failed with an error that is retried.
	FailingSince metav1.Time `json:"failingSince,omitzero"`
	// Result is nil until the check has ended.
	Result *downloadresult.Result `json:"result,omitempty"`
	// OfRollback means that the result is for the safety snapshot.
	OfRollback bool `json:"ofRollback,omitempty"`
	// QuorumAnswered means that a quorum of members answered when the result was saved. It is set only for the outcome
	// Incomplete.
	QuorumAnswered bool `json:"quorumAnswered,omitempty"`
	// Warning is set if the check has not passed, and the restore has continued.
	Warning string `json:"warning,omitempty"`
}
