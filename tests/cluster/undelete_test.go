package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// repairPeriod is longer than the intervals at which Kubernetes repairs allocations and resyncs its controllers.
const repairPeriod = 5 * time.Minute

var loggedPlan = []string{"changeLog.enabled=true", "changeLog.flushInterval=" + shortestFlush.String()}

// A tenant brings a namespace of its application prod back while clients write to that control plane and to a neighbor, and again while
// a member is replaced.
func TestUndelete(t *testing.T) {
	t.Run("inherited", func(t *testing.T) {
		parent := connectParallel(t).install(t, map[string]any{"replicas": 3})
		parent.needKamaji(t)
		s := newSelfService(parent.newChild(), parent)
		stage.Plan(t, parent, parent.key(release), "Etcd", setting("BACKUP_CLASS", "etcd-s3"), append(loggedPlan, "descendants.enabled=true")...)
		s.run()
	})
	t.Run("per-cluster", func(t *testing.T) {
		tn := connectParallel(t).newTenant(t)
		tn.needKamaji(t)
		tn.installPerClusterEtcd()
		s := newSelfService(tn, tn)
		stage.Plan(t, tn, tn.key("prod"), "Kubernetes", tn.namespace, loggedPlan...)
		s.run()
	})
}

// newChild creates a tenant that inherits this one's etcd.
func (tn *tenant) newChild() *tenant {
	child := tn.newTenant(tn.t)
	tn.t.Cleanup(child.remove)
	child.dataStore = tn.namespace
	child.patch(&corev1.Namespace{Name: child.namespace},
		fmt.Sprintf(`{"metadata":{"labels":{"namespace.cozystack.io/etcd":%q}}}`, tn.namespace))
	return child
}

// installPerClusterEtcd has Flux install the etcd of the application prod.
func (tn *tenant) installPerClusterEtcd() {
	t := tn.t
	hr := fluxv2.WholeRelease()
	t.Cleanup(tn.remove)
	tn.publishChart("testdata/per-cluster-etcd")
	if secret := tn.credentials(); secret != nil {
		require.NoError(t, tn.Create(t.Context(), &corev1.Secret{ObjectMeta: tn.meta(secret.Name), Data: secret.Data}))
	}
	hr.SetNamespace(tn.namespace)
	hr.SetName("kubernetes-prod")
	hr.Object["spec"] = map[string]any{
		"interval": "1m", "chartRef": map[string]any{"kind": "ExternalArtifact", "name": release},
		"install": map[string]any{"strategy": map[string]any{"name": "RetryOnFailure", "retryInterval": "5s"}},
		"values":  map[string]any{"etcd": map[string]any{"replicas": 3}},
	}
	require.NoError(t, tn.Create(t.Context(), hr))
	tn.dataStore = tn.namespace + ".kubernetes-prod"
	t.Cleanup(func() {
		tn.removeControlPlane()
		tn.removeAll(&fluxv2.HelmRelease{}, &fluxv2.HelmReleaseList{})
	})
}

// selfService is a tenant with the application prod, whose user has only the role of a tenant's administrator.
type selfService struct {
	pluginUser
	owner          *tenant // of the etcd
	user           string
	prod, neighbor controlPlane
	shop           stage.Shop
}

func newSelfService(tn, owner *tenant) *selfService {
	s := newTenantUser(tn, owner)
	s.neighbor = owner.startNamedControlPlane("kubernetes-neighbor")
	s.neighbor.put("note", "private")
	s.connectShop()
	return s
}

// newTenantUser creates the user and the application, without a neighbor.
func newTenantUser(tn, owner *tenant) *selfService {
	t := tn.t
	roles := []string{"cozy:tenant:admin"}
	if tn.Get(t.Context(), client.ObjectKey{Name: roles[0]}, &rbacv1.ClusterRole{}) != nil {
		roles = stage.TenantRoles
	}
	t.Log("the user has", roles)
	stage.KubernetesClass(t, tn, setting("BACKUP_CLASS", "etcd-s3"), tn.namespace)
	s := &selfService{pluginUser: tn.newPlugin(), owner: owner, user: stage.TenantAdmin(t, tn, tn.namespace, roles...), shop: stage.Shop{T: t}}
	s.prod = tn.startNamedControlPlane("kubernetes-prod")
	return s
}

func (s *selfService) connectShop() {
	eventually(s.t, "an API server", func(context.Context) (err error) {
		s.shop.Interface, _, err = s.prod.connect(s.t.Context())
		return err
	})
}

// as runs the plugin as the tenant, for the application.
func (s *selfService) as(args ...string) (string, error) {
	output, err := s.pluginUser.run(append(args, "--kubernetes=prod", s.user)...)
	require.NotContains(s.t, fmt.Sprint(output, err), "neighbor")
	return output, err
}

func (s *selfService) undelete() {
	job := &backupsv1alpha1.RestoreJob{}
	output, err := s.as("undelete", "namespace/shop", "--yes", "-o", "json")
	require.NoError(s.t, err)
	require.NoError(s.t, json.Unmarshal([]byte(output), job))
	s.t.Logf("the undelete took %s from its confirmation", job.Status.CompletedAt.Sub(job.CreationTimestamp.Time))
	s.shop.AwaitReady()
	s.shop.RequireAllocated()
}

func (s *selfService) run() {
	t := s.t
	shop := s.shop
	s.owner.awaitBaseOtherThan("")
	shop.Create()
	uids := shop.UIDs()
	web := shop.AddressesOf("web")
	undisturbed := s.prod.fingerprint() + s.neighbor.fingerprint()
	stopProd := s.prod.load("default")
	stopNeighbor := s.neighbor.load("default")
	shop.Delete()
	s.undelete()
	time.Sleep(repairPeriod)
	shop.AwaitReady()
	shop.RequireAllocated()
	require.Equal(t, uids, shop.UIDs())
	require.Equal(t, web, shop.AddressesOf("web"))
	_, failures := stopProd()
	require.Empty(t, failures)
	_, failures = stopNeighbor()
	require.Empty(t, failures)
	require.Equal(t, undisturbed, s.prod.fingerprint()+s.neighbor.fingerprint())

	shop.Delete()
	require.NoError(t, shop.Take(web))
	members, err := s.owner.pods(t.Context(), client.MatchingLabels{etcdv1alpha2.LabelRole: etcdv1alpha2.RoleVoter})
	require.NoError(t, err)
	require.NoError(t, s.Delete(t.Context(), &members[0]))
	s.undelete()
	require.Equal(t, uids, shop.UIDs())
	require.NotEqual(t, web.IP, shop.AddressesOf("web").IP)
	s.restoreAndRefuse()
}

// restoreAndRefuse restores the whole application, and then tries to reach the neighbor and a predecessor.
func (s *selfService) restoreAndRefuse() {
	t := s.t
	s.mustRun("backup", "--wait", "--name=mine", "--class="+s.namespace, "--kubernetes=prod", s.user)
	s.prod.put("note", "later")
	s.neighbor.put("note", "later")
	s.mustRun("restore", "mine", "--yes", s.user)
	require.Equal(t, []string{"", "later"}, []string{s.prod.get("note"), s.neighbor.get("note")})
	s.awaitStatus(0, "") // the verdict follows the end of the restore within seconds
	s.mustRun("backups", "--kubernetes=prod", s.user)
	for _, flag := range stage.WideningFlags(s.owner.namespace+"/kubernetes-neighbor", "/"+s.neighbor.schema()) {
		_, err := s.as("restore", "mine", "--yes", flag)
		require.ErrorContains(t, err, "cannot be set for a Kubernetes application")
	}
	if s.owner != s.tenant {
		require.NotRegexp(t, "neighbor|"+s.neighbor.schema(), stage.Visible(t, s, s.namespace))
		_, err := s.pluginUser.run("backup", "--wait", "--class="+s.namespace, "--kubernetes=neighbor", s.user)
		require.ErrorContains(t, err, "ApplicationNotFound")
	}

	// An orphaning deletion would leave the Backup too.
	s.patch(&backupsv1alpha1.Backup{ObjectMeta: s.meta("mine")}, `{"metadata":{"ownerReferences":null}}`)
	s.removeControlPlane()
	s.startNamedControlPlane("kubernetes-prod").schema()
	for _, args := range [][]string{{"restore", "mine"}, {"restore", "mine", "--to=latest"}, {"restore", "mine", "--undelete=ns/shop"}} {
		_, err := s.as(append(args, "--yes")...)
		require.ErrorContains(t, err, "is of a predecessor")
	}
}
