package logstate

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// Backups lists the metadata of an application's Backups. From a cache, their maps must not be modified.
func Backups(ctx context.Context, from client.Reader, application client.ObjectKey) ([]metav1.PartialObjectMetadata, error) {
	list := apis.MetadataList(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	if len(validation.IsValidLabelValue(application.Name)) > 0 { // no etcd has such a name
		return nil, nil
	}
	err := from.List(ctx, list, client.InNamespace(application.Namespace), client.UnsafeDisableDeepCopy,
		client.MatchingLabels{backupsv1alpha1.LabelApplication: application.Name})
	if err != nil {
		return nil, fmt.Errorf("list the Backups of %s: %w", application, err)
	}
	return list.Items, nil
}

// AwaitsAudit returns the next base of a Backup's log, if the log between the two is still to be audited. The deletion of a marked Backup
// waits for that, but only with Patience.
func AwaitsAudit(backup metav1.Object, siblings []metav1.PartialObjectMetadata, now time.Time) (next Base, awaits bool) {
	own, ok := BaseOf(backup)
	if !ok || own.Audit != "" || !own.Expires.IsZero() || backup.GetLabels()[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofFailed {
		return Base{}, false
	}
	for i := range siblings {
		b, ok := BaseOf(&siblings[i])
		if ok && b.LogID == own.LogID && Intact(&siblings[i]) && CompareBases(b, own) > 0 && (!awaits || CompareBases(b, next) < 0) {
			next, awaits = b, true
		}
	}
	return next, awaits && (Intact(backup) || now.Sub(next.Start) < Patience)
}

// Unrecorded returns the Backups that may still become bases of a log, and whose segments no base other than the named one would keep.
func Unrecorded(logID, except string, siblings []metav1.PartialObjectMetadata, now time.Time) []metav1.PartialObjectMetadata {
	var keptFrom time.Time
	for i := range siblings {
		o := &siblings[i]
		if b, ok := BaseOf(o); ok && b.LogID == logID && o.Name != except && !backupsv1alpha1.ToRemove(o) &&
			(keptFrom.IsZero() || b.Start.Before(keptFrom)) {
			keptFrom = b.Start
		}
	}
	return slices.DeleteFunc(slices.Clone(siblings), func(o metav1.PartialObjectMetadata) bool {
		_, candidate := CandidateOf(&o)
		return o.Name == except || !candidate && !Undecided(&o, now) || !keptFrom.IsZero() && !o.CreationTimestamp.Time.Before(keptFrom)
	})
}
