package delegation

import (
	"context"
	"encoding/json"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// predecessor is the deleted control plane of an application with its own etcd. The Backup that a job names says which
// one that is. The control plane that gets its data is the successor.
type predecessor struct {
	// application has a stand-in for the control plane, with only its name, its UID and its DataStore.
	application
	prefix string
	// source is the Backup of the etcd to which the job's Backup refers.
	source *backupsv1alpha1.Backup
	// backups are all Backups of the namespace.
	backups []backupsv1alpha1.Backup
	// identity is nil if none was saved.
	identity *identity.Identity
}

// recordedControlPlane returns the control plane whose data a reference has, whether or not it still exists. It returns
// nil unless the source is a Backup of the application's own etcd. So a job that recreates an application never reads
// outside its namespace.
func (c *Controllers) recordedControlPlane(ctx context.Context, reference *backupsv1alpha1.Backup) (*predecessor, error) {
	if reference.Labels[backupsv1alpha1.LabelSourceNamespace] != reference.Namespace {
		return nil, nil
	}
	list := &backupsv1alpha1.BackupList{}
	if err := c.Uncached.List(ctx, list, client.InNamespace(reference.Namespace)); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}

	app := application{Namespace: reference.Namespace, Name: reference.Spec.ApplicationRef.Name}
	app.etcd = client.ObjectKey{Namespace: app.Namespace, Name: cozystack.OwnEtcdName(app.Name)}
	app.controlPlane = &kamajiv1alpha1.TenantControlPlane{Namespace: app.Namespace, Name: cozystack.ReleaseName(app.Name)}
	source := findSourceOf(reference, list.Items)
	if source == nil || source.Spec.ApplicationRef.Name != app.etcd.Name {
		return nil, nil
	}
	entry, listed := backupstrategy.ControlPlanesIn(source).Named(app.release().String())
	if !listed || entry.UID == "" {
		return nil, nil
	}
	app.controlPlane.UID = types.UID(entry.UID)
	app.controlPlane.Status.Storage.DataStoreName = entry.DataStore
	return &predecessor{application: app, prefix: entry.Prefix(), source: source, backups: list.Items}, nil
}

// release returns the key of the application's HelmRelease, which is also that of its control plane.
func (app application) release() client.ObjectKey {
	return client.ObjectKey{Namespace: app.Namespace, Name: cozystack.ReleaseName(app.Name)}
}

// identityOf returns the saved identity of one of an application's control planes, or nil.
func (c *Controllers) identityOf(ctx context.Context, app client.ObjectKey, uid types.UID) (*identity.Identity, error) {
	saved, err := identity.Read(ctx, c.Uncached, app.Namespace, uid)
	if err != nil || saved == nil || saved.Application != app.Name {
		return nil, err
	}
	if _, hasCA := saved.Secret(cozystack.CASecret(cozystack.ReleaseName(app.Name))); !hasCA {
		return nil, nil
	}
	return saved, nil
}

// caOf returns the CA in the result of identityOf.
func caOf(saved *identity.Identity) cozystack.Secret {
	ca, _ := saved.Secret(cozystack.CASecret(cozystack.ReleaseName(saved.Application)))
	return ca
}

// returningPools returns the saved pools that join the application.
func returningPools(saved *identity.Identity) []cozystack.Pool {
	var pools []cozystack.Pool
	for _, pool := range saved.ReturningPools() {
		if pool.ControlPlane() == cozystack.ReleaseName(saved.Application) {
			pools = append(pools, pool)
		}
	}
	return pools
}

// chooseState returns the source that a restore of the predecessor starts from, and completes the recovery target in the
// options. Its error is terminal.
//
// No time is later than the moment at which the deletion began, because Cozystack then takes the cluster apart. Without
// that moment, the delegate takes "latest" as the moment before Kamaji deleted the keys.
func (p *predecessor) chooseState(options restoreOptions, reference *backupsv1alpha1.Backup) (string, error) {
	hasTarget := options.text(joboptions.RecoveryTime) != "" || options.text(joboptions.RecoveryRevision) != ""
	// A snapshot from before the control plane's first start may be all that a mirror has. The delegate judges the state.
	logMayComplete := hasTarget && backupsv1alpha1.IsImported(p.source) && deletionmark.IsUsable(p.source)
	if !p.canRestore(p.source) && !logMayComplete {
		return "", fault.Terminalf(backupsv1alpha1.ReasonBackupNotReady,
			"Backup %q is damaged, is being deleted, or lacks a complete state of application %q: choose another Backup",
			reference.Name, p.Name)
	}
	if moment := backupsv1alpha1.RecoveryTimeOf(reference); moment != "" && !hasTarget {
		options[joboptions.RecoveryTime] = moment
	}
	target, found := options.recoveryTarget()
	if !found {
		return p.source.Name, nil
	}

	var sources []backupsv1alpha1.Backup
	for i := range p.backups {
		if p.canRestore(&p.backups[i]) {
			sources = append(sources, p.backups[i])
		}
	}
	chooseFor := func(recoveryTime string) (string, error) {
		if recoveryTime != "" {
			options[joboptions.RecoveryTime] = recoveryTime
		}
		// Only the store knows whether an imported Backup is a base.
		if backupsv1alpha1.IsImported(p.source) {
			return p.source.Name, nil
		}
		chosen, _ := options.recoveryTarget()
		return chooseBase(p.application, chosen, sources)
	}

	if p.identity == nil || p.identity.LastMoment().IsZero() {
		return chooseFor("")
	}
	last := p.identity.LastMoment()
	if !target.Latest && !target.Time.After(last) {
		return chooseFor("")
	}
	if base, err := chooseFor(text.ExactTime(last)); err == nil {
		return base, nil
	}
	// The change log ends before the deletion. The delegate warns of that.
	return chooseFor(checkpoint.RecoveryLatest)
}

// describeState names the state that the options of chooseState restore.
func (p *predecessor) describeState(options restoreOptions) string {
	target, found := options.recoveryTarget()
	switch {
	case !found:
		return "its data of " + text.Time(p.source.Spec.TakenAt.Time)
	case target.Latest:
		return "its last data in the change log"
	case target.Revision > 0:
		return fmt.Sprintf("its data of revision %d", target.Revision)
	}
	return "its data of " + text.ExactTime(target.Time)
}

// delegateTarget is what the options of a delegate say about its control plane.
type delegateTarget struct {
	// ControlPlane is namespace/name.
	ControlPlane string
	// ControlPlaneUID is that of a predecessor if FromPrefix is set.
	ControlPlaneUID types.UID
	FromPrefix      string
}

// targetOf returns an empty target if the options are unreadable, which they are only if the job was edited.
func targetOf(delegate *backupsv1alpha1.RestoreJob) delegateTarget {
	var target delegateTarget
	_ = json.Unmarshal(ptr.Deref(delegate.Spec.Options, runtime.RawExtension{}).Raw, &target)
	return target
}

func (t delegateTarget) ofPredecessor() bool { return t.FromPrefix != "" }

// writesTo reports whether the delegate restores a control plane.
func (t delegateTarget) writesTo(controlPlane metav1.Object) bool {
	if t.ofPredecessor() {
		return t.ControlPlane == controlPlane.GetNamespace()+"/"+controlPlane.GetName()
	}
	return t.ControlPlaneUID == controlPlane.GetUID()
}

// replicas returns how many API servers the successor gets. That is the number in its values, unless the restore has
// created it with zero. nil stands for Cozystack's default.
func (p *predecessor) replicas(release metav1.Object, values []byte) *int64 {
	if p.identity != nil && startsStopped(release, values) {
		return cozystack.ReplicasIn(p.identity.Values)
	}
	return cozystack.ReplicasIn(values)
}

// startsStopped reports whether an application still has the zero replicas with which a restore has created it.
func startsStopped(release metav1.Object, values []byte) bool {
	return cozystack.IsRebuilding(release) && ptr.Deref(cozystack.ReplicasIn(values), cozystack.DefaultReplicas) == 0
}
