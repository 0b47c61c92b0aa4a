package installation

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// platform is a real API server with many clusters of three fake members. One real etcd answers for all, and deleted Pods are recreated.
type platform struct {
	*harness.Platform
	testing.TB
	resolve string // the flag that points the controller at that etcd
}

// downtime is how long a fake member takes to restart.
const downtime = 200 * time.Millisecond

func start(tb testing.TB) *platform {
	tb.Helper()
	servers.Need(tb)
	stage.Silence()
	ctx := tb.Context()
	e, err := env.Start(ctx, env.Options{
		Name: "installation", NoOperator: true, NoFlux: true, NoKamaji: true, NoCertManager: true, NoS3: true,
	})
	require.NoError(tb, err)
	tb.Cleanup(e.Stop)
	p, err := harness.Prepare(ctx, e)
	require.NoError(tb, err)
	binaries, err := filepath.Glob(filepath.Join(e.Bin, "etcd-3.6.*[0-9]"))
	require.NoError(tb, err)
	require.NotEmpty(tb, binaries)
	server, err := etcdserver.Start(ctx, binaries[0], filepath.Join(tb.TempDir(), "data"))
	require.NoError(tb, err)
	tb.Cleanup(server.Stop)
	return &platform{Platform: p, TB: tb, resolve: "--etcd-resolve=*=" + server.Address}
}

func tenant(i int) string { return fmt.Sprintf("tenant-%03d", i) }

// install creates clusters whose members run with 512 MiB. The first was changed to 1 GiB an hour ago, the next two hours ago, and so on.
// They are written directly to the API server's storage to keep those timestamps.
func (p *platform) install(etcds int) {
	p.Helper()
	now := time.Now()
	group, ctx := errgroup.WithContext(p.Context())
	group.SetLimit(16)
	for i := range etcds {
		group.Go(func() error {
			if err := p.Env.Namespace(ctx, tenant(i)); err != nil {
				return err
			}
			cluster := edited(tenant(i), now.Add(-time.Duration(i+1)*time.Hour))
			objects := map[string]json.RawMessage{}
			if err := put(objects, "etcdclusters", cluster); err != nil {
				return err
			}
			var members []*etcdv1alpha2.EtcdMember
			for _, suffix := range []string{"a", "b", "c"} {
				m := memberOf(cluster, suffix)
				if err := put(objects, "etcdmembers", m); err != nil {
					return err
				}
				members = append(members, m)
			}
			if err := p.Kube.Plant(ctx, objects); err != nil {
				return err
			}
			for _, m := range members {
				if err := p.Client.Create(ctx, podOf(m)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	require.NoError(p, group.Wait())
}

func put(objects map[string]json.RawMessage, resource string, o client.Object) (err error) {
	objects[etcdv1alpha2.GroupVersion.Group+"/"+resource+"/"+o.GetNamespace()+"/"+o.GetName()], err = json.Marshal(o)
	return err
}

func memory(limit string) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(limit)}}
}

func edited(namespace string, at time.Time) *etcdv1alpha2.EtcdCluster {
	c := &etcdv1alpha2.EtcdCluster{
		APIVersion: etcdv1alpha2.GroupVersion.String(), Kind: "EtcdCluster",
		Namespace: namespace, Name: harness.ReleaseName, UID: uuid.NewUUID(), Generation: 2,
		CreationTimestamp: metav1.NewTime(at.Add(-24 * time.Hour).Truncate(time.Second)),
		Annotations:       map[string]string{opsv1alpha1.AnnotationChanges: opsv1alpha1.ChangesAutomatic},
		ManagedFields: []metav1.ManagedFieldsEntry{{
			Manager: "helm-controller", Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: etcdv1alpha2.GroupVersion.String(),
			Time:       new(metav1.NewTime(at.Truncate(time.Second))),
			FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:resources":{"f:limits":{"f:memory":{}}}}}`),
		}},
		Spec: etcdv1alpha2.EtcdClusterSpec{Version: "3.6.11", Replicas: ptr.To[int32](3), Resources: memory("1Gi")},
	}
	c.Spec.Storage.Size = resource.MustParse("4Gi")
	c.Status.ClusterID = "1"
	meta.SetStatusCondition(&c.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionAvailable, Status: metav1.ConditionTrue, Reason: etcdv1alpha2.ReasonQuorumHealthy,
	})
	return c
}

func memberOf(c *etcdv1alpha2.EtcdCluster, suffix string) *etcdv1alpha2.EtcdMember {
	m := &etcdv1alpha2.EtcdMember{
		APIVersion: etcdv1alpha2.GroupVersion.String(), Kind: "EtcdMember",
		Namespace: c.Namespace, Name: c.Name + "-" + suffix, UID: uuid.NewUUID(), Generation: 1, CreationTimestamp: c.CreationTimestamp,
		Labels: map[string]string{
			etcdv1alpha2.LabelCluster:      c.Name,
			"app.kubernetes.io/name":       "etcd",
			"app.kubernetes.io/instance":   c.Name,
			"app.kubernetes.io/managed-by": "etcd-operator",
		},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(c, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))},
		Spec: etcdv1alpha2.EtcdMemberSpec{
			ClusterName: c.Name, ClusterToken: "t", InitialCluster: "x", Version: c.Spec.Version, Storage: c.Spec.Storage,
			Resources: memory("512Mi"),
		},
	}
	m.Status.IsVoter = true
	m.Status.Version = c.Spec.Version
	meta.SetStatusCondition(&m.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionTrue, Reason: "PodReady",
	})
	return m
}

func podOf(m *etcdv1alpha2.EtcdMember) *corev1.Pod {
	return &corev1.Pod{
		Namespace: m.Namespace, Name: m.Name, Labels: m.Labels, OwnerReferences: []metav1.OwnerReference{
			*metav1.NewControllerRef(m, etcdv1alpha2.GroupVersion.WithKind("EtcdMember")),
		},
		Spec: corev1.PodSpec{
			AutomountServiceAccountToken: new(false),
			Containers:                   []corev1.Container{{Name: "etcd", Image: "fake", Resources: m.Spec.Resources}},
		},
	}
}

// recreatePod recreates a member's Pod from its current EtcdMember.
func (p *platform) recreatePod(ctx context.Context, key types.NamespacedName) {
	select {
	case <-ctx.Done():
		return
	case <-time.After(downtime):
	}
	m := &etcdv1alpha2.EtcdMember{}
	err := p.Client.Get(ctx, key, m)
	if err == nil {
		err = p.Client.Create(ctx, podOf(m))
	}
	if err != nil && ctx.Err() == nil {
		p.Errorf("member %s did not come back: %v", key, err)
	}
}
