package planning

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/install"
)

// Lost returns what the source records of the etcd's installation.
func (t *EtcdPlan) Lost() install.LostEtcd {
	return install.LostEtcd{Name: t.Name, Document: t.Document, ClusterSpec: t.ClusterSpec}
}

func (p *Planner) installs() install.Planner {
	return install.Planner{
		Flags:         p.flags,
		Chart:         p.Chart,
		ChartVersion:  p.chartVersion,
		Full:          p.Full,
		SourceTrusted: p.SourceTrusted(),
	}
}

func (p *Planner) observeRelease(ctx context.Context, t *EtcdPlan) error {
	if !t.StartsRestore() {
		return nil
	}
	var err error
	t.release, err = p.installs().Observe(ctx, install.Cluster{Reader: p.Reader, Mapper: p.mapper}, t.Lost())
	return err
}

// planInstall chooses the installer. The etcd must be installed before its restore, because only the release creates
// the certificates and the DataStore.
func (t *EtcdPlan) planInstall(installs install.Planner) error {
	if !t.StartsRestore() {
		return nil
	}
	request := install.Request{
		LostEtcd:   t.Lost(),
		Observed:   t.release,
		Cluster:    t.Cluster,
		HasData:    t.HasData(),
		HasTenants: t.HasTenants(),
	}
	for _, cp := range t.ControlPlanes {
		if len(cp.DataStores) == 1 {
			request.SoleDataStores = append(request.SoleDataStores, cp.DataStores[0])
		}
	}

	var err error
	t.Installer, err = installs.Plan(request)
	// The plan shows the warnings of a refused etcd too.
	keepsItsSpec := t.Installer == install.Installer{}
	if warning := request.SizeWarning(t.Cluster); warning != "" && keepsItsSpec {
		t.Warnf("%s", warning)
	}
	return err
}
