// Package status sets the Ready, Reconciling and Stalled conditions, limits message lengths and patches an object's
// status.
package status

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The condition types that kstatus and `kubectl wait` understand.
const (
	Ready       = "Ready"
	Reconciling = "Reconciling"
	Stalled     = "Stalled"
)

// MaxMessage is the maximum length of a message in bytes. The API server allows 32768 in a condition.
const MaxMessage = 4096

// Truncate shortens a message to at most MaxMessage bytes.
func Truncate(msg string) string { return text.Truncate(msg, MaxMessage) }

// maxBrief is the maximum length of one cause in bytes.
const maxBrief = 400

// Brief shortens one cause, so that it does not fill the whole message.
func Brief(s string) string { return text.Truncate(s, maxBrief) }

// Conditions edits the conditions of one object for one generation.
type Conditions struct {
	List       *[]metav1.Condition
	Generation int64
}

// Set sets one condition. The transition time changes only if the status does.
func (c Conditions) Set(kind string, status metav1.ConditionStatus, reason, format string, args ...any) {
	meta.SetStatusCondition(c.List, metav1.Condition{
		Type:               kind,
		Status:             status,
		ObservedGeneration: c.Generation,
		Reason:             reason,
		Message:            Truncate(fmt.Sprintf(format, args...)),
	})
}

// SetAt sets a condition whose lastTransitionTime stores the given time, instead of the time of its last change.
func (c Conditions) SetAt(at time.Time, kind string, status metav1.ConditionStatus, reason, message string) {
	c.Set(kind, status, reason, "%s", message)
	meta.FindStatusCondition(*c.List, kind).LastTransitionTime = metav1.NewTime(at).Rfc3339Copy()
}

// Progressing sets Ready=False and Reconciling=True, and removes Stalled.
func (c Conditions) Progressing(reason, format string, args ...any) {
	c.Set(Ready, metav1.ConditionFalse, reason, format, args...)
	c.Set(Reconciling, metav1.ConditionTrue, reason, format, args...)
	meta.RemoveStatusCondition(c.List, Stalled)
}

// Done sets Ready=True, and removes Reconciling and Stalled.
func (c Conditions) Done(reason, format string, args ...any) {
	c.Set(Ready, metav1.ConditionTrue, reason, format, args...)
	meta.RemoveStatusCondition(c.List, Reconciling)
	meta.RemoveStatusCondition(c.List, Stalled)
}

// Failed sets Ready=False and Stalled=True, and removes Reconciling.
func (c Conditions) Failed(reason, format string, args ...any) {
	c.Set(Ready, metav1.ConditionFalse, reason, format, args...)
	c.Set(Stalled, metav1.ConditionTrue, reason, format, args...)
	meta.RemoveStatusCondition(c.List, Reconciling)
}

// Patch saves the difference between before and after to the status subresource, with optimistic locking. It reports
// whether there was a difference. On success, after has the new resource version.
func Patch(ctx context.Context, c client.Client, before, after client.Object) (bool, error) {
	if equality.Semantic.DeepEqual(before, after) {
		return false, nil
	}
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	if err := c.Status().Patch(ctx, after, patch); err != nil {
		return false, fmt.Errorf("save the status of %s: %w", client.ObjectKeyFromObject(after), err)
	}
	return true, nil
}
