package report

import (
	"context"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// ReadSurvey matches the prefixes in a restore's snapshot with the control planes that exist now.
func ReadSurvey(ctx context.Context, f *kamaji.Finder, rec *checkpoint.Checkpoint, found *checkpoint.Findings) (Survey, error) {
	stores, err := f.DataStores(ctx, rec.Job.Namespace, rec.Application)
	var all []kamajiv1alpha1.TenantControlPlane
	if err == nil && len(stores)+len(rec.Origin.ControlPlanes) > 0 {
		all, err = f.AllControlPlanes(ctx)
	}
	if err != nil {
		return Survey{}, err
	}
	return NewSurvey(rec, found, kamaji.DataStoreNames(stores), all), nil
}
