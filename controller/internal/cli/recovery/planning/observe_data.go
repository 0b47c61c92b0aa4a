package planning

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// dataState says where a control plane's data are.
type dataState int

const (
	// dataWithEtcd means that the etcd has them, or gets them from its restore.
	dataWithEtcd dataState = iota
	// dataOnOtherEtcd means that the existing control plane uses another etcd.
	dataOnOtherEtcd
	// dataRestoredAlone means that an earlier run has given them to the existing control plane.
	dataRestoredAlone
	// dataUnderOtherSchema means that the existing control plane is a successor.
	dataUnderOtherSchema
	// dataGone means that they were deleted.
	dataGone
)

// observeDataOf sets cp.data and cp.schemaTakenBy.
func (p *Planner) observeDataOf(ctx context.Context, t *EtcdPlan, cp *ControlPlane) error {
	var err error
	cp.data, err = p.findData(ctx, t, cp)
	if err != nil || cp.data != dataGone {
		return err
	}
	users, err := p.UsersOf(ctx, t)
	for i := range users {
		other := client.ObjectKeyFromObject(&users[i])
		if other != cp.Name && kamaji.SchemaOf(&users[i]) == cp.Listed.DataStoreSchema {
			cp.schemaTakenBy = other.String()
			break
		}
	}
	return err
}

func (p *Planner) findData(ctx context.Context, t *EtcdPlan, cp *ControlPlane) (dataState, error) {
	if cp.nameIsTaken {
		elsewhere, err := p.usesOtherEtcd(ctx, t, cp.live)
		switch {
		case err != nil:
			return dataWithEtcd, err
		case elsewhere:
			return dataOnOtherEtcd, nil
		case t.wasRestoredAlone(cp, cp.live.GetUID()):
			return dataRestoredAlone, nil
		case !isListed(cp.live, cp.Listed) && SchemaOf(cp.live) != cp.Listed.DataStoreSchema:
			return dataUnderOtherSchema, nil
		}
	}

	gone, err := p.dataAreGone(ctx, t, cp)
	if err != nil {
		return dataWithEtcd, fmt.Errorf("check the data of control plane %s: %w", cp.Name, err)
	}
	if gone {
		return dataGone, nil
	}
	return dataWithEtcd, nil
}

// usesOtherEtcd reports whether a control plane's DataStore exists, and does not point at the etcd.
func (p *Planner) usesOtherEtcd(ctx context.Context, t *EtcdPlan, live *unstructured.Unstructured) (bool, error) {
	name, _, _ := unstructured.NestedString(live.Object, "spec", "dataStore")
	overrides := fieldOfEach(live, []string{"spec", "dataStoreOverrides"}, "dataStore")
	if name == "" || len(overrides) > 0 {
		return false, nil
	}
	var dataStore kamajiv1alpha1.DataStore
	exists, err := p.GetIfExists(ctx, client.ObjectKey{Name: name}, &dataStore)
	own := kamaji.DataStoresOf([]kamajiv1alpha1.DataStore{dataStore}, t.Name.Namespace, t.Name.Name)
	return exists && len(own) == 0, err
}

// dataAreGone reports whether a control plane's data were deleted after the etcd's restore, as Kamaji does with a
// deleted control plane. A count of keys would not show that, because an API server soon creates some again.
func (p *Planner) dataAreGone(ctx context.Context, t *EtcdPlan, cp *ControlPlane) (bool, error) {
	if cp.Own != nil {
		return true, nil
	}
	if t.Action != AlreadyRestored {
		return false, nil
	}
	restore, _, err := report.Read(ctx, p.Reader, t.ResumedJob())
	if wasDeleted := apierrors.IsNotFound(err); wasDeleted {
		restore = &report.Report{}
	} else if err != nil || hadNoData(restore.ControlPlanes, cp) {
		return false, err
	}

	created, err := p.DataCreated(ctx, t.Name, string(cp.Listed.DataStoreSchema))
	restoredRevision := cmp.Or(restore.Snapshot.Revision, t.Revision())
	createdSince := restoredRevision > 0 && created > restoredRevision
	return created == 0 || createdSince, err
}

// hadNoData reports whether a restore has shown that the source has no objects of a control plane, which is so if its
// API server never started.
func hadNoData(found report.ControlPlanes, cp *ControlPlane) bool {
	if len(found.DataStores) == 0 || found.Error != "" {
		return false
	}
	mayList := func(list report.Names, name string) bool {
		truncated := list.Count > len(list.Names)
		return truncated || slices.Contains(list.Names, name)
	}
	name := cp.Name.String()
	ofExisting := mayList(found.Affected, name) && !slices.Contains(found.Lost.Names, name)
	return !ofExisting && !mayList(found.Moved, name) && !mayList(found.Deleted, string(cp.Listed.DataStoreSchema))
}

// CheckRestoredData looks for a control plane's data in the restored etcd, if the snapshot does not show whether it has
// them. It returns why the control plane must not start, or "".
func (p *Planner) CheckRestoredData(ctx context.Context, t *EtcdPlan, cp *ControlPlane) (string, error) {
	if !cp.record.MayLackData || cp.NeedsRestore {
		return "", nil
	}
	created, err := p.DataCreated(ctx, t.Name, string(cp.Listed.DataStoreSchema))
	if err != nil || created > 0 {
		return "", err
	}
	return "it was deleted after the snapshot of " + state.FormatSecond(cp.record.ListedAt) +
		". Recover that snapshot, or leave it out with --" + excludeControlPlanes, nil
}
