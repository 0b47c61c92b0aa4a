// Package protection checks each etcd periodically, stores its assessment in an EtcdProtection, and renews a Lease that shows which
// EtcdProtections are current.
package protection

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=etcdprotections,verbs=get;list;watch;create;patch;delete

// These limits keep an object small, whatever a tenant creates.
const (
	maxItems   = 32
	maxWindows = 256
	maxMessage = 1024
)

// storeTimeout limits the writes for one namespace, so that a webhook that hangs there does not delay the others for long.
const storeTimeout = 10 * time.Second

// Reconciler reconciles all EtcdProtections of a namespace at once, because Backups and RestoreJobs do not name their etcd in metadata.
type Reconciler struct {
	Writer client.Writer
	Cache  client.Reader
	// Reader is uncached. The health checks read Pods and Secrets through it.
	Reader client.Reader
	// Probe makes one new connection to a member.
	Probe func(context.Context, etcd.Target) etcd.ProbeResult
	// EachBackup lists Backups from the API server. Only their metadata is cached.
	EachBackup func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error
	// OutdatedApplications is set if KubernetesProtections are maintained. It returns the UIDs of those that are not current, given the
	// namespaces whose EtcdProtections are not.
	OutdatedApplications func(ctx context.Context, outdatedEtcds []string) ([]string, error)
	// Namespace is the controller's own.
	Namespace string
	Now       func() time.Time

	unserved map[string]error // by the type of the list
	checker  *checker

	mu      sync.Mutex
	started bool                               // all watches have synced
	pending map[string]time.Time               // the oldest change in each namespace that is not stored yet
	backups map[string]*assessment.BackupCache // by namespace
	// failed has the namespaces whose last reconcile has failed. The Lease excludes them instead of waiting for them.
	failed sets.Set[string]
	// assessing is the entry of pending that the one running reconcile has taken.
	assessing time.Time
}

// Reconcile implements reconcile.Reconciler. It makes no request unless a Backup or an assessment has changed.
func (r *Reconciler) Reconcile(ctx context.Context, request reconcile.Request) (result reconcile.Result, err error) {
	namespace := request.Namespace
	now := r.Now()
	etcds, err := r.assessAndStore(ctx, namespace, now)
	r.end(namespace, len(etcds), err)
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) { // it accepts no new object, so a retry cannot help
		return result, nil
	}
	if err != nil {
		return result, err
	}
	for _, e := range etcds {
		if !e.Expires.IsZero() {
			after := e.Expires.Sub(now) + time.Second
			result.RequeueAfter = min(cmp.Or(result.RequeueAfter, after), after)
		}
	}
	return result, nil
}

// assessAndStore makes the namespace's EtcdProtections match its etcds, and returns the etcds.
func (r *Reconciler) assessAndStore(ctx context.Context, namespace string, now time.Time) ([]*assessment.Etcd, error) {
	backups := r.begin(namespace)
	var list protectionv1alpha1.EtcdProtectionList
	if err := r.Cache.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list EtcdProtections: %w", err)
	}
	existing := map[string]*protectionv1alpha1.EtcdProtection{}
	for i := range list.Items {
		existing[list.Items[i].Name] = &list.Items[i]
	}
	// A check may end at any time, so each result is fetched once, and stored with the assessment that it has led to.
	checked := map[string]results{}
	source := assessment.Source{
		Each:       r.eachIn(namespace),
		EachBackup: r.eachBackup,
		Tolerate:   func(_ string, err error) error { return err },
		Evidence: func(key client.ObjectKey) assessment.Evidence {
			checked[key.Name] = r.checker.resultsOf(key, existing[key.Name])
			return checked[key.Name].evidence()
		},
		Backups: backups,
		Redact:  true,
		Now:     now,
	}
	etcds, err := source.Assess(ctx, namespace)
	if err != nil {
		return nil, err
	}
	return etcds, r.store(ctx, etcds, existing, checked)
}

// store writes the EtcdProtections of one namespace, and deletes those whose etcd is gone. The maps are by name.
func (r *Reconciler) store(
	ctx context.Context, etcds []*assessment.Etcd, existing map[string]*protectionv1alpha1.EtcdProtection, checked map[string]results,
) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var errs []error
	for _, e := range etcds {
		if len(validation.IsDNS1123Subdomain(e.Name)) > 0 { // a Plan can refer to any name
			continue
		}
		stored := existing[e.Name]
		delete(existing, e.Name)
		if !verdictStands(stored, e, checked[e.Name]) {
			errs = append(errs, r.write(ctx, stored, e, checked[e.Name]))
		}
	}
	for _, p := range existing {
		if p.Status.Health != "" { // otherwise a user has created it, to wait for an etcd that does not exist yet
			errs = append(errs, client.IgnoreNotFound(r.Writer.Delete(ctx, p, actionlog.Quiet)))
		}
	}
	return errors.Join(errs...)
}

// verdictStands reports whether a stored verdict is kept until the etcd's first check. Earlier releases stored no check with it, and an
// upgrade must not make every etcd unready for a minute.
func verdictStands(stored *protectionv1alpha1.EtcdProtection, e *assessment.Etcd, checked results) bool {
	if stored == nil || stored.Status.Check != nil {
		return false
	}
	hasVerdict := stored.Status.Health != "" && stored.Status.Health != protectionv1alpha1.HealthUnknown
	return hasVerdict && checked.awaitsFirstRound && e.Health == protectionv1alpha1.HealthUnknown
}

// write creates an EtcdProtection if stored is nil, and otherwise patches it if it differs.
func (r *Reconciler) write(ctx context.Context, stored *protectionv1alpha1.EtcdProtection, e *assessment.Etcd, checked results) (err error) {
	p := cmp.Or(stored.DeepCopy(), &protectionv1alpha1.EtcdProtection{ObjectMeta: metav1.ObjectMeta{Namespace: e.Namespace, Name: e.Name}})
	p.Status.Assessment, p.Status.ControllerNamespace = bounded(e.Assessment), r.Namespace
	p.Status.Check = checked.check
	// Without a cluster nothing is inspected. The record of the CAs stays for its successor, which mounts the same Secrets.
	p.Status.Certificates.Problems = checked.certificates.Problems
	if len(checked.certificates.CAs) > 0 {
		p.Status.Certificates.CAs = checked.certificates.CAs
	}
	ready := metav1.Condition{Type: backupsv1alpha1.ConditionReady, Status: metav1.ConditionTrue, Reason: string(e.Protection)}
	if problems := p.Status.Attention; len(problems) > 0 {
		ready.Status, ready.Reason, ready.Message = metav1.ConditionFalse, problems[0].Reason, problems[0].Message
	}
	meta.SetStatusCondition(&p.Status.Conditions, ready)
	switch {
	case stored == nil:
		err = r.Writer.Create(ctx, p)
	case !sameJSON(stored.Status, p.Status):
		err = r.Writer.Patch(ctx, p, client.MergeFromWithOptions(stored, client.MergeFromWithOptimisticLock{}))
	}
	// If the cache is behind, its next event causes another reconcile.
	if err == nil || apierrors.IsAlreadyExists(err) || apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("write EtcdProtection %s: %w", p.Name, err)
}

// sameJSON compares as the API server stores: times without their zone, and in whole seconds.
func sameJSON(a, b protectionv1alpha1.EtcdProtectionStatus) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// bounded returns a copy with the first operations and problems, the newest windows, and the start of each long message.
func bounded(a protectionv1alpha1.Assessment) protectionv1alpha1.Assessment {
	a.Operations, a.PendingApprovals, a.Attention = first(a.Operations), first(a.PendingApprovals), first(a.Attention)
	a = *a.DeepCopy()
	for _, operations := range [][]protectionv1alpha1.Operation{a.Operations, a.PendingApprovals} {
		for i := range operations {
			operations[i].Message = text.Truncate(operations[i].Message, maxMessage)
		}
	}
	for i := range a.Attention {
		a.Attention[i].Message = text.Truncate(a.Attention[i].Message, maxMessage)
	}
	if c := a.ChangeLog; c != nil {
		c.Windows = c.Windows[max(len(c.Windows)-maxWindows, 0):]
	}
	return a
}

func first[T any](all []T) []T { return all[:min(len(all), maxItems)] }
