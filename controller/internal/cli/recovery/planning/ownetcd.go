package planning

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// An own etcd is part of the release of one Kubernetes application, so nothing can install it alone. It returns only
// together with its control plane, by the RestoreJob that recreates a deleted application.

// ownControlPlane returns the name of the control plane whose own etcd has this name, and reports false for any other.
func ownControlPlane(etcd client.ObjectKey) (client.ObjectKey, bool) {
	application := cozystack.ApplicationOfEtcdName(etcd.Name)
	return client.ObjectKey{Namespace: etcd.Namespace, Name: cozystack.ReleaseName(application)}, application != ""
}

// Application returns the Kubernetes application whose own etcd this is. It means nothing for another etcd.
func (t *EtcdPlan) Application() client.ObjectKey {
	return client.ObjectKey{Namespace: t.Name.Namespace, Name: cozystack.ApplicationOfEtcdName(t.Name.Name)}
}

// IsOwnEtcd reports whether the etcd is that of one Kubernetes application.
func (t *EtcdPlan) IsOwnEtcd() bool {
	return t.ownRecord != nil
}

// findOwnRecord returns the only control plane of an own etcd, and nil for any other etcd.
func (t *EtcdPlan) findOwnRecord() *state.Record {
	name, isOwn := ownControlPlane(t.Name)
	if !isOwn || len(t.Records) != 1 || t.Records[0].Name() != name {
		return nil
	}
	return t.Records[0]
}

// observeOwnEtcd recognizes an own etcd, and reads whether this cluster has seen the deletion of its application.
func (p *Planner) observeOwnEtcd(ctx context.Context, t *EtcdPlan) error {
	if t.ownRecord = t.findOwnRecord(); t.ownRecord == nil {
		return nil
	}
	saved, err := identity.Read(ctx, p.Reader, t.Name.Namespace, types.UID(t.ownRecord.Listed.UID))
	if saved != nil {
		t.applicationDeletedAt = saved.DeletedAt()
	}
	return err
}

// isRebuildJob reports whether one of the command's RestoreJobs restores an application, and not an etcd.
func isRebuildJob(job *backupsv1alpha1.RestoreJob) bool {
	return job.Spec.TargetApplicationRef != nil
}

// questionOwnEtcd keeps an application that may have been deleted on purpose from returning unasked. No later snapshot
// can show that deletion, because the etcd was deleted too. newest is the end of the source's newest record.
func (o *Options) questionOwnEtcd(t *EtcdPlan, newest time.Time) {
	record := t.ownRecord
	restoresMissingEtcd := !t.Refused() && t.Cluster == nil && t.Action == Restore
	if record == nil || !restoresMissingEtcd {
		return
	}
	if record.Chosen || o.wishes().Includes(record.Name()) || namesEtcd(o.Include, t.Name) {
		return
	}
	if record.Deleted != nil {
		record.Deleted.Intended = newest.Sub(t.RecordEnd) > goodstate.Grace
		return
	}

	if sign := t.signOfDeletion(newest); sign != "" && record.Obstacle == "" {
		record.Obstacle = "it may have been deleted on purpose, because " + sign
		t.Answers.addFlag(record.Name(), BringBack, includeControlPlanes, record.Name().String())
	}
}

// signOfDeletion returns what suggests that a missing application was deleted, although no change log shows that, or "".
func (t *EtcdPlan) signOfDeletion(newest time.Time) string {
	expectedBy := t.overdueAt()
	if t.Position != nil {
		// A control plane renews its Leases all the time.
		expectedBy = t.RecordEnd.Add(usualGapWithLog)
	}
	existedAtChosenTime := t.Fixed() && !t.HasQuestion()

	switch {
	case existedAtChosenTime:
		return ""
	case !t.applicationDeletedAt.IsZero():
		return "this cluster saw its deletion at " + state.FormatSecond(t.applicationDeletedAt)
	case t.rebuiltBy != "":
		return "RestoreJob " + t.rebuiltBy + " has brought it back before"
	case newest.After(expectedBy):
		return "its record ends " + terminal.Duration(newest.Sub(t.RecordEnd)) + " before the newest in the source"
	}
	return ""
}

// chooseRebuild decides whether an own etcd returns with its application. If the control plane has survived, or the
// source lacks its keys or values, the etcd is recovered like any other, once it exists.
func (t *EtcdPlan) chooseRebuild() error {
	if t.ownRecord == nil || t.Action == KeepRunning {
		return nil
	}
	cp := t.ControlPlanes[0]
	if t.Resumed() {
		cp.Rebuilt = isRebuildJob(t.ResumedJob())
	} else {
		survived := isListed(cp.live, cp.Listed) && !cp.isBeingDeleted()
		cp.Rebuilt = !survived && cp.IsApplication() && len(cp.Keys) > 0
	}
	if cp.Rebuilt && t.Resumed() {
		// The etcd's state is the one that the earlier job restores.
		cp.Own = nil
	}
	return nil
}

// Rebuilt returns the control plane whose application a RestoreJob recreates together with this etcd, or nil.
func (t *EtcdPlan) Rebuilt() *ControlPlane {
	if len(t.ControlPlanes) == 1 && t.ControlPlanes[0].Rebuilt {
		return t.ControlPlanes[0]
	}
	return nil
}

// checkRebuild refuses an own etcd whose application cannot be recreated.
func (o *Options) checkRebuild(t *EtcdPlan) error {
	cp := t.Rebuilt()
	switch {
	case cp == nil:
		return nil
	case cp.WhyLacksData != "":
		return fmt.Errorf("control plane %s: %s", cp.Name, cp.WhyLacksData)
	case t.Action == AlreadyRestored && !cp.Exists:
		return fmt.Errorf("control plane %s has been deleted since its recovery: wait until its etcd is gone too", cp.Name)
	case t.Action != Restore:
		return nil
	case !t.NamespaceExists && !o.Full:
		return errors.New("its namespace is missing: create its Tenant, but not the application, " +
			"or use --full with a mirror or a private store")
	}

	if len(t.storedHome().Secrets) == 0 {
		t.Warnf("the source lacks the Talos Secrets and the worker pools of application %s, "+
			"which only a mirror or a private store has. It gets new Secrets: create its missing pools yourself", t.Application())
	}
	// A missing Secret can be created only once its namespace exists.
	if obstacle := o.CreationObstacle(cp); obstacle != "" && t.NamespaceExists {
		return fmt.Errorf("application %s is not created, because %s", t.Application(), obstacle)
	}
	return nil
}

// SavedIdentity returns what the RestoreJob needs besides the data in order to recreate the application. It has no
// time of deletion, so nothing expires because of it.
func (p *Planner) SavedIdentity(t *EtcdPlan) *identity.Identity {
	cp := t.Rebuilt()
	saved := &identity.Identity{
		Namespace:   t.Name.Namespace,
		Application: t.Application().Name,
		UID:         types.UID(cp.Listed.UID),
		DataStore:   cp.Listed.DataStore,
		Schema:      cp.Listed.DataStoreSchema,
		Values:      state.ValuesOf(cp.Stored.HelmRelease),
		Deletion:    &identity.Deletion{},
	}
	for _, key := range cp.Keys {
		saved.Secrets = append(saved.Secrets, cozystack.Secret{Name: key.Name, Data: key.Data()})
	}

	home := t.storedHome()
	for _, secret := range home.Secrets {
		if slices.Contains(cozystack.TalosSecrets(cp.Name.Name), secret.Name) {
			saved.Secrets = append(saved.Secrets, secret)
		}
	}
	for _, pool := range home.Pools {
		// A tenant who can write the source may not be allowed to create pools.
		if pool.ControlPlane() == cp.Name.Name && p.SourceTrusted() {
			saved.Pools = append(saved.Pools, identity.Pool{Pool: pool})
		}
	}
	return saved
}
