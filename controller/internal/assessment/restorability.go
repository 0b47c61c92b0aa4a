package assessment

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// storePatience is how long a Backup may be unreadable before that counts. The controller tries again within this time, so a single
// failed attempt changes no verdict.
const storePatience = time.Minute

// evidence is what the controller has recorded on a usable Backup about restoring it.
type evidence struct {
	backup *protectionv1alpha1.Backup
	// unreadableSince is set together with the Backup's StoreError.
	unreadableSince time.Time
	// etcdVersion is that of the cluster from which the Backup was taken.
	etcdVersion string
	// restorableMinors lists the etcd versions that the operator can restore. It is empty until the controller has recorded them.
	restorableMinors string
}

// restorability has the evidence on an etcd's newest Backup. Until that has passed its first check, what is known of the store and
// the operator comes from the newest one that has.
type restorability struct {
	newest, newestChecked evidence
}

func (r *restorability) add(b *backupsv1alpha1.Backup, usable *protectionv1alpha1.Backup) {
	found := evidence{
		backup:           usable,
		unreadableSince:  storeFailure(b).LastTransitionTime.Time,
		etcdVersion:      b.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion],
		restorableMinors: b.Annotations[backupsv1alpha1.AnnotationRestorableMinors],
	}
	if newer(r.newest.backup, usable) == usable {
		r.newest = found
	}
	if usable.Verification != backupsv1alpha1.ProofPending && newer(r.newestChecked.backup, usable) == usable {
		r.newestChecked = found
	}
}

// storeReasons are the reasons for which a verification could not read the store.
var storeReasons = []string{
	backupsv1alpha1.ReasonObjectForbidden, backupsv1alpha1.ReasonBucketNotFound, backupsv1alpha1.ReasonListBucketForbidden,
	backupsv1alpha1.ReasonCredentialsRejected, backupsv1alpha1.ReasonCredentialsSecretInvalid, backupsv1alpha1.ReasonStoreUnavailable,
	backupsv1alpha1.ReasonStoreUntrusted, backupsv1alpha1.ReasonStoreRefused,
}

// storeFailure returns the condition that says why the controller could not read the object of a Backup, or an empty one.
func storeFailure(b *backupsv1alpha1.Backup) metav1.Condition {
	for _, c := range b.Status.Conditions {
		// This includes a strategy that no longer leads to the object, for which a restore is refused.
		existenceUnknown := c.Type == backupsv1alpha1.ConditionStored && c.Status == metav1.ConditionUnknown
		if existenceUnknown || slices.Contains(storeReasons, c.Reason) {
			return c
		}
	}
	return metav1.Condition{}
}

// storeProblems reports that there is no recent evidence of the newest Backup's object.
func (e *Etcd) storeProblems() []problem {
	r := e.backups.restorability
	// If no Backup has passed a check, there is no earlier evidence that could outlast a failed attempt.
	neverRead := r.newestChecked.backup == nil
	for _, known := range []evidence{r.newest, r.newestChecked} {
		b := known.backup
		if b == nil || b.StoreError == "" {
			continue
		}
		if neverRead || e.passed(known.unreadableSince.Add(storePatience)) {
			what := "The controller cannot read Backup " + b.Name
			return []problem{because(protectionv1alpha1.ProblemStoreUnreadable, what, b.StoreError, "backup/"+b.Name)}
		}
	}
	return nil
}

// versionProblems reports that a restore would be refused, because the operator cannot start a cluster of this version from a snapshot.
func (e *Etcd) versionProblems() []problem {
	r := e.backups.restorability
	minors := spelling.List(cmp.Or(r.newest.restorableMinors, r.newestChecked.restorableMinors))
	version := cmp.Or(e.Version, r.newest.etcdVersion) // without a cluster, a restore recreates the one that the Backup describes
	if len(minors) == 0 || version == "" || etcdoperator.CanRestore(minors, version) {
		return nil
	}
	return []problem{newProblem(protectionv1alpha1.ProblemVersionUnsupported, fmt.Sprintf(
		"Backup %s cannot replace this etcd: its version is %s, and the running etcd-operator restores only %s. "+
			"Upgrade the etcd-operator, or run one of those versions.", r.newest.backup.Name, version, strings.Join(minors, ", ")))}
}
