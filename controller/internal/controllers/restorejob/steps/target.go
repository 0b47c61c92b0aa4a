package steps

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Minutes can pass between a restore's last write and the end of its job. So the job looks at its target once more.

// AboutToSucceed reports whether a restore has written its data, and only ResultRules are left.
func AboutToSucceed(s state.Observed, decide func(state.Observed) Decision) bool {
	if !restoredData(s) {
		return false
	}
	next := decide(s).Rule
	return slices.ContainsFunc(ResultRules, func(rule Rule) bool { return rule.Name == next })
}

// ObserveTarget checks that the restored etcd still exists, and that the restored control planes still use it. A fault
// in Kamaji must not keep the job from ending, so it only leads to a note.
func ObserveTarget(ctx context.Context, rc *Context) {
	target := &rc.State.Target
	if target.Lost = lostCluster(rc.State); target.Lost != "" {
		return
	}

	fates, err := rc.fatesOfControlPlanes(ctx)
	switch {
	case err != nil:
		log.FromContext(ctx).Error(err, "cannot check whether the restored control planes still use the etcd")
		target.Note = "Kamaji's objects could not be read at the end, so check that each restored control plane still exists"
	case len(fates) == 0:
	case rc.Checkpoint.ControlPlane != "":
		target.Lost = fmt.Sprintf("TenantControlPlane %s during the restore. Its keys may remain below %s",
			fates[0], text.Escape(rc.Checkpoint.Prefix))
	default:
		// The other control planes have their data, so the deletion of one does not fail the restore.
		const maxListed = 5
		target.Note = "These control planes do not serve the restored data, and their keys may remain: " +
			text.Some(fates, maxListed)
	}
}

// lostCluster says what has happened to the cluster that got the data, or returns "" if it is still there.
func lostCluster(s state.Observed) string {
	switch {
	case s.Namespace.Terminating:
		return "the etcd's namespace is being deleted"
	case s.Cluster == nil || s.Cluster.Deleting:
		return "the EtcdCluster was deleted during the restore"
	}
	isSameCluster := s.Ours()
	if s.Checkpoint.Live() {
		isSameCluster = s.Cluster.UID == s.OldUID()
	}
	if !isSameCluster {
		return "the EtcdCluster was deleted and created again during the restore"
	}
	return ""
}

// fatesOfControlPlanes describes each restored control plane that no longer reads its data from this etcd.
func (rc *Context) fatesOfControlPlanes(ctx context.Context) ([]string, error) {
	cp := rc.Checkpoint
	if cp.Findings == nil {
		return nil, nil
	}
	uids := cp.Findings.Users
	if cp.ControlPlane != "" && cp.Findings.ControlPlaneUID != "" {
		uids = map[string]string{cp.ControlPlane: cp.Findings.ControlPlaneUID}
	}
	if len(uids) == 0 {
		return nil, nil
	}

	finder := rc.Finder()
	stores, err := finder.DataStores(ctx, rc.Job.Namespace, cp.Application)
	if err != nil {
		return nil, err
	}
	all, err := finder.AllControlPlanes(ctx)
	if err != nil {
		return nil, err
	}
	current := map[string]*kamajiv1alpha1.TenantControlPlane{}
	for i := range all {
		current[kamaji.QualifiedName(&all[i])] = &all[i]
	}

	var fates []string
	for _, name := range slices.Sorted(maps.Keys(uids)) {
		if fate := fateOf(current[name], uids[name], kamaji.DataStoreNames(stores)); fate != "" {
			fates = append(fates, name+" "+fate)
		}
	}
	return fates, nil
}

// fateOf returns "" if a control plane still has its UID, and uses one of the DataStores. now may be nil.
func fateOf(now *kamajiv1alpha1.TenantControlPlane, uid string, stores []string) string {
	if now == nil || !now.DeletionTimestamp.IsZero() {
		return "was deleted"
	}
	if string(now.UID) != uid {
		return "was deleted and created again"
	}
	// A move begins with the spec, and Kamaji may then copy the keys at any time.
	staysHere := slices.Contains(stores, kamaji.DesiredDataStore(now)) || kamaji.KeepsOnlyOverridesIn(now, stores)
	if !staysHere {
		return "was moved to another DataStore"
	}
	return ""
}

// decideTargetLost leaves the safety snapshot without an expiry, because it may be the last copy of the previous data.
func decideTargetLost(s state.Observed) Decision {
	return Decide.Fail(backupsv1alpha1.ReasonTargetLost, "the data were written, but %s%s", s.Target.Lost, failureNote(s))
}
