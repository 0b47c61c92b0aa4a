package planning

import (
	"context"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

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
	if t.Action != Restore {
		return nil
	}
	var err error
	t.release, err = p.installs().Observe(ctx, install.Cluster{Reader: p.Reader, Mapper: p.mapper}, t.Lost())
	if err != nil || t.Cluster != nil {
		return err
	}
	return p.observeAPIServers(ctx, t)
}

// observeAPIServers finds the control planes of a missing etcd that are not stopped. It reads their Deployments too,
// because Kamaji does not scale them while the etcd is missing.
func (p *Planner) observeAPIServers(ctx context.Context, t *EtcdPlan) error {
	t.stopCommands = nil
	for i := range t.users {
		user := &t.users[i]
		deployment := &appsv1.Deployment{}
		if err := p.Reader.Get(ctx, client.ObjectKeyFromObject(user), deployment); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("read the Deployment of control plane %s: %w", client.ObjectKeyFromObject(user), err)
		}
		if ptr.Deref(user.Spec.ControlPlane.Deployment.Replicas, 1) > 0 || ptr.Deref(deployment.Spec.Replicas, 0) > 0 {
			t.stopCommands = append(t.stopCommands, fmt.Sprintf(
				"kubectl -n %s scale tenantcontrolplane/%s deployment/%[2]s --replicas=0", user.Namespace, user.Name))
		}
	}
	return nil
}

// planInstall chooses the installer. The etcd must be installed before its restore, because only the release creates
// the certificates and the DataStore.
func (t *EtcdPlan) planInstall(installs install.Planner) error {
	if t.Action != Restore || t.Rebuilt() != nil {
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
	warning := installs.IsolationWarning(request, t.Snapshot.EtcdVersion)
	if warning != "" && len(t.Snapshot.ControlPlanes) > 1 {
		t.Warnf("%s", warning)
	}
	if err != nil || keepsItsSpec || t.Cluster != nil {
		return err
	}
	if len(t.stopCommands) > 0 {
		return fmt.Errorf("it is installed empty before it is restored, and the API servers of its control planes "+
			"must not see that. Stop them, run this command again, and then scale them back up. To stop them: %s",
			strings.Join(t.stopCommands, "; "))
	}
	return t.usersErr
}

// MayStartEmpty reports whether the etcd is missing, and no API server would connect to an empty one.
func (t *EtcdPlan) MayStartEmpty() bool {
	noAPIServerConnects := t.usersErr == nil && len(t.stopCommands) == 0
	isInstalledEmpty := t.Action == Restore && t.Cluster == nil && t.Rebuilt() == nil
	return isInstalledEmpty && noAPIServerConnects
}
