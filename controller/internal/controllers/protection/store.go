package protection

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// These limits keep an EtcdProtection small, whatever a tenant creates.
const (
	maxItems   = 32
	maxWindows = 256 // the periods of a change log to which an etcd can be restored
	maxMessage = 1024
)

// storeTimeout limits the writes for one namespace, so that a webhook that hangs there does not delay the other
// namespaces for long.
const storeTimeout = 10 * time.Second

// storeProtections writes the EtcdProtections of one namespace, and deletes those whose etcd is gone. The keys of both
// maps are the names of the etcds. The function removes entries from existing.
func (r *Reconciler) storeProtections(
	ctx context.Context,
	etcds []*assessment.Etcd,
	existing map[string]*protectionv1alpha1.EtcdProtection,
	results map[string]checkResults,
) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	var errs []error
	for _, assessed := range etcds {
		name := assessed.Name
		// A Plan can refer to an etcd by any name, even by a name that no object can have.
		if validName := len(validation.IsDNS1123Subdomain(name)) == 0; !validName {
			continue
		}
		stored := existing[name]
		delete(existing, name)
		errs = append(errs, r.writeProtection(ctx, stored, assessed, results[name]))
	}

	// The remaining EtcdProtections have no etcd.
	for _, protection := range existing {
		// A user can create an empty EtcdProtection, to wait for an etcd that does not exist yet.
		if createdByUser := protection.Status.Health == ""; createdByUser {
			continue
		}
		errs = append(errs, client.IgnoreNotFound(r.Client.Delete(ctx, protection, actionlog.Quiet)))
	}
	return errors.Join(errs...)
}

// writeProtection creates an EtcdProtection if stored is nil, and otherwise patches it if it differs.
func (r *Reconciler) writeProtection(
	ctx context.Context, stored *protectionv1alpha1.EtcdProtection, assessed *assessment.Etcd, results checkResults,
) error {
	desired := r.desiredProtection(stored, assessed, results)

	var err error
	switch {
	case stored == nil:
		err = r.Client.Create(ctx, desired)
	case !sameJSON(stored.Status, desired.Status):
		err = r.Client.Patch(ctx, desired, client.MergeFromWithOptions(stored, client.MergeFromWithOptimisticLock{}))
	}

	cacheIsBehind := apierrors.IsAlreadyExists(err) || apierrors.IsConflict(err) || apierrors.IsNotFound(err)
	if cacheIsBehind {
		// The event that updates the cache causes another reconcile.
		return nil
	}
	if err != nil {
		return fmt.Errorf("write EtcdProtection %s: %w", desired.Name, err)
	}
	return nil
}

// desiredProtection returns an updated copy of the stored EtcdProtection, or a new one if stored is nil.
func (r *Reconciler) desiredProtection(
	stored *protectionv1alpha1.EtcdProtection, assessed *assessment.Etcd, results checkResults,
) *protectionv1alpha1.EtcdProtection {
	desired := stored.DeepCopy()
	if desired == nil {
		desired = &protectionv1alpha1.EtcdProtection{
			Namespace: assessed.Namespace, Name: assessed.Name,
		}
	}

	status := &desired.Status
	status.Assessment = limitAssessment(assessed.Assessment)
	status.ControllerNamespace = r.Namespace
	status.Check = results.check
	status.Certificates.Problems = results.certificates.Problems
	// Without a cluster, no CAs are found. The stored CAs then stay for the next cluster, which mounts the same
	// Secrets.
	if len(results.certificates.CAs) > 0 {
		status.Certificates.CAs = results.certificates.CAs
	}

	meta.SetStatusCondition(&status.Conditions, assessment.ReadyCondition(status.Protection, status.Attention))
	return desired
}

// sameJSON compares two statuses in the form that the API server stores, in which times have no zone and only whole
// seconds. A status that cannot be encoded counts as different.
func sameJSON(a, b protectionv1alpha1.EtcdProtectionStatus) bool {
	encodedA, err := json.Marshal(a)
	if err != nil {
		return false
	}
	encodedB, err := json.Marshal(b)
	if err != nil {
		return false
	}
	return bytes.Equal(encodedA, encodedB)
}

// limitAssessment returns a copy that has only the first operations and problems, the newest windows, and the start of
// each long message.
func limitAssessment(a protectionv1alpha1.Assessment) protectionv1alpha1.Assessment {
	// The lists are cut first, so that only the remaining items are copied.
	a.Operations = limitItems(a.Operations)
	a.PendingApprovals = limitItems(a.PendingApprovals)
	a.Attention = limitItems(a.Attention)
	a.DeletedApplications = limitItems(a.DeletedApplications)
	limited := *a.DeepCopy()

	truncateMessages(limited.Operations)
	truncateMessages(limited.PendingApprovals)
	for i := range limited.Attention {
		limited.Attention[i].Message = text.Truncate(limited.Attention[i].Message, maxMessage)
	}
	if changeLog := limited.ChangeLog; changeLog != nil {
		excess := max(len(changeLog.Windows)-maxWindows, 0)
		changeLog.Windows = changeLog.Windows[excess:]
	}
	return limited
}

func truncateMessages(operations []protectionv1alpha1.Operation) {
	for i := range operations {
		operations[i].Message = text.Truncate(operations[i].Message, maxMessage)
	}
}

// limitItems returns the first maxItems items.
func limitItems[T any](items []T) []T {
	return items[:min(len(items), maxItems)]
}
