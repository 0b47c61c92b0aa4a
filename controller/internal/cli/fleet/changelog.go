package fleet

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// startPatience is how long a change log may take to get its first base, or a new one after a gap.
const startPatience = 30 * time.Minute

// ChangeLog describes an etcd's change log.
type ChangeLog struct {
	// Plan, Reason and Message are those of the Plan's condition. They are empty if only bases remain.
	Plan    string `json:"plan,omitempty"`
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
	// Windows are sorted by age, oldest first. A gap lies between each two.
	Windows []Window `json:"windows"`
	// Through is the time up to which the open log is stored. A tenant knows it only while the log lags.
	Through time.Time `json:"through,omitzero"`
	// Behind means that the log is enabled, but cannot be relied on.
	Behind bool `json:"behind"`

	bases  []logstate.Base
	since  time.Time // of the condition's status
	maxLag time.Duration
	// starting means that it has had no base for less than startPatience.
	starting bool
}

// Window is a period in which any moment can be restored.
type Window struct {
	Start time.Time `json:"start"`
	// End is zero if the window is open, and the user may not read the log's head.
	End time.Time `json:"end,omitzero"`
	// Cause is why it ends. It is empty while the window is open and current.
	Cause string `json:"cause,omitempty"`
	Bases int    `json:"bases"`
}

// Enabled reports whether a Plan asks for the log.
func (c *ChangeLog) Enabled() bool {
	return c != nil && c.Reason != "" && c.Reason != backupsv1alpha1.ReasonChangeLogOff
}

func (e *Etcd) changeLog() *ChangeLog {
	if e.ChangeLog == nil {
		e.ChangeLog = &ChangeLog{Windows: []Window{}}
	}
	return e.ChangeLog
}

// addChangeLogOf keeps the condition of the Plan that enables the log, or of one with a problem.
func (e *Etcd) addChangeLogOf(p *backupsv1alpha1.Plan) {
	found := meta.FindStatusCondition(p.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	if found == nil || e.ChangeLog.Enabled() && (found.Status == metav1.ConditionTrue || found.Reason == backupsv1alpha1.ReasonChangeLogOff) {
		return
	}
	c := e.changeLog()
	c.Plan, c.Reason, c.Message, c.since = p.Name, found.Reason, found.Message, found.LastTransitionTime.Time
}

// readHeads reads how far the open logs are stored, with one request or list. Tenants may not, and then rely on the Plan's condition.
func readHeads(ctx context.Context, r client.Reader, etcds map[client.ObjectKey]*Etcd) error {
	// An etcd accepts only the ConfigMap in the namespace that its own bases name, since any tenant can create a namesake.
	wanted := map[client.ObjectKey]*ChangeLog{}
	var one client.ObjectKey
	for _, e := range etcds {
		if c := e.ChangeLog; c.Enabled() && len(c.bases) > 0 {
			one = client.ObjectKey{Namespace: slices.MaxFunc(c.bases, logstate.CompareBases).Controller, Name: logstate.Name(e.Namespace, e.Name)}
			wanted[one] = c
		}
	}
	add := func(cm *corev1.ConfigMap) {
		c := wanted[client.ObjectKeyFromObject(cm)]
		if c == nil {
			return
		}
		if s, err := logstate.Decode(cm); err == nil && s.Logs.Open != nil && s.Assignment != nil {
			c.Through, c.maxLag = s.Logs.Open.Head.Through.UTC(), logstate.MaxLag(s.Assignment.FlushInterval.Duration)
		}
	}
	var err error
	switch cm := new(corev1.ConfigMap); {
	case len(wanted) > 1:
		err = command.Each(ctx, r, &corev1.ConfigMapList{}, add, client.HasLabels{logstate.Label})
	case len(wanted) == 1 && backupsv1alpha1.PossibleName(one.Namespace):
		if err = r.Get(ctx, one, cm); err == nil {
			add(cm)
		}
	}
	if apierrors.IsForbidden(err) {
		return nil
	}
	return client.IgnoreNotFound(err)
}

// conclude joins the bases into windows, and reports whether the log is behind. That of an etcd without members cannot advance.
func (c *ChangeLog) conclude(now time.Time, running bool) (behind bool) {
	if c == nil {
		return false
	}
	for _, w := range logstate.Windows(c.bases, c.Through) {
		c.Windows = append(c.Windows, Window{Start: w.Start.UTC(), End: w.End.UTC(), Cause: w.Cause, Bases: len(w.Bases)})
		if w.Cause == logstate.CauseLagging && c.Through.IsZero() {
			c.Through = w.End.UTC()
		}
	}
	switch {
	case !c.Enabled(), !running, c.Reason == backupsv1alpha1.ReasonClusterNotFound, c.Reason == backupsv1alpha1.ReasonClusterParked:
	case c.Reason == backupsv1alpha1.ReasonChangeLogCurrent: // the condition is stale if the controller is down too
		c.Behind = c.maxLag > 0 && now.Sub(c.Through) > c.maxLag
	case c.Reason == backupsv1alpha1.ReasonChangeLogStarting, c.Reason == backupsv1alpha1.ReasonWaitingForBase:
		c.Behind, c.starting = true, now.Sub(c.since) <= startPatience
	default:
		c.Behind = true
	}
	return c.Behind
}
