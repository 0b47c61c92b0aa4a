package impact

import (
	"fmt"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Encryption is the result of checking the snapshot's encryption keys.
type Encryption struct {
	// Unknown lists the keys that API servers lack.
	Unknown report.Names
	// Unchecked lists the keys that API servers may or may not have, because the check was not possible.
	Unchecked report.Names
}

// AddTo adds the refusal or the warnings to a review. Unknown keys are only a warning if the user has set
// allowUnknownKeys, or if the review already has a refusal.
func (e Encryption) AddTo(review *checkpoint.Review, allowUnknownKeys bool) {
	warnAbout(review, e.Unchecked,
		"the snapshot is encrypted with %s. Make sure that the API server's EncryptionConfiguration has each key, "+
			"because this could not be checked")
	if e.Unknown.Count == 0 {
		return
	}

	problem := fmt.Sprintf(
		"the snapshot needs %s that the API server does not appear to have: %s. "+
			"Without %s it cannot read the data, and may not start. Add %[3]s to its EncryptionConfiguration",
		text.Form(e.Unknown.Count, "an encryption key", "encryption keys"),
		e.Unknown.Join(maxMessageNames),
		text.Form(e.Unknown.Count, "that key", "those keys"))
	if allowUnknownKeys || review.Refusal != nil {
		review.Warn(problem)
		return
	}

	review.Refusal = &checkpoint.Refusal{
		Reason: backupsv1alpha1.ReasonEncryptionKeyUnknown,
		Message: problem + ", or choose a newer Backup. " +
			"To restore anyway, set spec.options.allowUnknownEncryptionKeys to true",
	}
}
