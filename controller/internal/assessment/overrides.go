package assessment

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// A control plane with dataStoreOverrides is protected only if each of its etcds is. The etcd of its main DataStore
// reports that, from the stored assessments of the others.

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores,verbs=get
// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=etcdprotections,verbs=get

// recheckOverrides is how often those assessments are read again, because a change in another namespace starts no
// reconcile.
const recheckOverrides = time.Minute

// override is a resource that a control plane keeps in another DataStore than its main one.
type override struct {
	kamajiv1alpha1.DataStoreOverride
	// etcd is empty if the DataStore does not exist, or points at no EtcdCluster.
	etcd     client.ObjectKey
	backedUp bool
}

// readOverrides makes no request for a control plane without overrides.
func readOverrides(ctx context.Context, reader client.Reader, tcp *kamajiv1alpha1.TenantControlPlane) ([]override, error) {
	var overrides []override
	for _, inSpec := range kamaji.DataOverrides(tcp) {
		found := override{DataStoreOverride: inSpec}
		store := &kamajiv1alpha1.DataStore{}
		if backupsv1alpha1.PossibleName(inSpec.DataStore) {
			if err := reader.Get(ctx, client.ObjectKey{Name: inSpec.DataStore}, store); client.IgnoreNotFound(err) != nil {
				return nil, fmt.Errorf("read DataStore %q: %w", inSpec.DataStore, err)
			}
		}

		if found.etcd = kamaji.ClusterOf(store); found.etcd.Name != "" {
			stored := &protectionv1alpha1.EtcdProtection{}
			if err := reader.Get(ctx, found.etcd, stored); client.IgnoreNotFound(err) != nil {
				return nil, fmt.Errorf("read EtcdProtection %s: %w", found.etcd, err)
			}
			found.backedUp = isBackedUp(&stored.Status.Assessment)
		}
		overrides = append(overrides, found)
	}
	return overrides, nil
}

// isBackedUp reports whether an etcd's own data have current Backups. It ignores that etcd's ProblemPartUnprotected,
// because two etcds could otherwise wait for each other.
func isBackedUp(etcd *protectionv1alpha1.Assessment) bool {
	switch etcd.Protection {
	case protectionv1alpha1.Protected, protectionv1alpha1.ChangeLogBehind, protectionv1alpha1.MirrorBehind:
		return true
	case protectionv1alpha1.NotRestorable:
		return hasProblem(etcd, protectionv1alpha1.ProblemPartUnprotected) && !hasProblem(etcd, protectionv1alpha1.ProblemStoreDenied)
	}
	return false
}

func hasProblem(etcd *protectionv1alpha1.Assessment, reason string) bool {
	return slices.ContainsFunc(etcd.Attention, func(p problem) bool { return p.Reason == reason })
}

// partProblems reports the control planes of which no Backup has all data.
func (e *Etcd) partProblems() []problem {
	var found []problem
	for _, plane := range e.controlPlanes {
		var unprotected []string
		for _, o := range plane.overrides {
			if o.etcd == (client.ObjectKey{Namespace: e.Namespace, Name: e.Name}) {
				continue
			}
			e.passed(e.now.Add(recheckOverrides))
			if !o.backedUp {
				unprotected = append(unprotected, fmt.Sprintf("%.100s in DataStore %.253q", text.Escape(o.Resource), o.DataStore))
			}
		}
		if len(unprotected) == 0 || plane.deleted {
			continue
		}

		const maxListed = 3
		subject := "Control plane " + plane.name + " keeps " + text.Some(unprotected, maxListed)
		if plane.name == "" {
			subject = "A control plane of another namespace keeps a part of its data in another DataStore"
		}
		p := newProblem(protectionv1alpha1.ProblemPartUnprotected, subject+", whose etcd is not protected. "+
			"The Backups of this etcd lack that part, so give that etcd a Plan too.")
		if !slices.ContainsFunc(found, func(earlier problem) bool { return earlier.Message == p.Message }) {
			found = append(found, p)
		}
	}
	return found
}
