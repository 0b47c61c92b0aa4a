package restorejob

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

func amounts(pairs ...string) corev1.ResourceList {
	list := corev1.ResourceList{}
	for i := 0; i < len(pairs); i += 2 {
		list[corev1.ResourceName(pairs[i])] = resource.MustParse(pairs[i+1])
	}
	return list
}

// quota makes one as the quota controller, which does not run here, would keep it.
func (g *rig) quota(hard, used corev1.ResourceList) {
	g.t.Helper()
	q := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "tenant"}, Spec: corev1.ResourceQuotaSpec{Hard: hard}}
	g.create(q)
	g.spend(hard, used)
}

func (g *rig) spend(hard, used corev1.ResourceList) {
	g.t.Helper()
	q := &corev1.ResourceQuota{}
	require.NoError(g.t, g.admin.Get(g.t.Context(), client.ObjectKey{Namespace: g.ns, Name: "tenant"}, q))
	q.Status = corev1.ResourceQuotaStatus{Hard: hard, Used: used}
	require.NoError(g.t, g.admin.Status().Update(g.t.Context(), q))
}

func (g *rig) limitRange(item corev1.LimitRangeItem) {
	g.t.Helper()
	g.create(&corev1.LimitRange{ObjectMeta: metav1.ObjectMeta{Name: "tenant"}, Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{item}}})
}

func container(most, ratio, defaults corev1.ResourceList) corev1.LimitRangeItem {
	return corev1.LimitRangeItem{Type: corev1.LimitTypeContainer, Max: most, MaxLimitRequestRatio: ratio, Default: defaults}
}

// sized is a tenant whose members have the resources of the chart's defaults.
func (g *rig) sized() {
	g.t.Helper()
	cluster := chartCluster(g.ns, true)
	cluster.Object["spec"].(map[string]any)["resources"] = map[string]any{
		"limits": map[string]any{"cpu": "1", "memory": "512Mi"}, "requests": map[string]any{"cpu": "100m", "memory": "512Mi"},
	}
	g.create(newRelease(), newBackup())
	g.apply(cluster)
	g.ops.up()
}

// Quotas are lowered, and ranges made, while members run that were let in before, and without the init container that restores.
func TestC63ANamespaceThatWouldNotTakeTheMembersAgainKeepsThem(t *testing.T) {
	for _, c := range []struct {
		name    string
		limit   func(g *rig)
		message []string
	}{
		{"a quota on limits", func(g *rig) { g.quota(amounts("limits.memory", "8Gi"), amounts("limits.memory", "1536Mi")) },
			[]string{`ResourceQuota "tenant"`, `init container "restore"`, "default.memory"}},
		{"a quota that is used up, and a large default", func(g *rig) {
			g.quota(amounts("limits.memory", "1536Mi"), amounts("limits.memory", "1536Mi"))
			g.limitRange(container(nil, nil, amounts("cpu", "250m", "memory", "1Gi")))
		}, []string{`ResourceQuota "tenant" allows 1536Mi of limits.memory; the new members need 2Gi`, `init container "restore"`}},
		{"a ratio", func(g *rig) { g.limitRange(container(nil, amounts("cpu", "4"), nil)) }, []string{`LimitRange "tenant"`, "at most 4 times the request"}},
		{"fewer Pods than members", func(g *rig) { g.quota(amounts("pods", "2"), amounts("pods", "3")) }, []string{`ResourceQuota "tenant" allows 2 of pods`}},
		{"smaller volumes", func(g *rig) {
			g.limitRange(corev1.LimitRangeItem{Type: corev1.LimitTypePersistentVolumeClaim, Max: amounts("storage", "500Mi")})
		}, []string{`LimitRange "tenant"`, "spec.storage.size"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			g.sized()
			c.limit(g)
			before := g.cluster()
			for _, name := range []string{"rehearsal", "again"} {
				g.create(newJob(name))
				if name == "rehearsal" {
					g.options(name, map[string]any{"dryRun": true})
				}
				ended := g.finish(name)
				require.Equal(t, "True/"+backupsv1alpha1.ReasonMembersNotAdmitted, condition(ended, "Stalled"), ended.Status.Message)
				for _, part := range c.message {
					require.Contains(t, ended.Status.Message, part)
				}
			}
			g.untouched(before)
		})
	}
}

// A tenant of Cozystack with quotas has a default limit of 128Mi, which is plenty until the data grow. The live data count as well, as there may be a way back to them.
func TestARestoreThatWouldBeKilledForItsMemory(t *testing.T) {
	for _, late := range []bool{false, true} {
		t.Run(fmt.Sprintf("on the way back %t", late), func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			g.sized()
			g.patchCluster(`{"spec":{"storage":{"size":"20Gi"},"options":{"quotaBackendBytes":8589934592}}}`)
			g.limitRange(container(nil, nil, amounts("cpu", "250m", "memory", "128Mi")))
			large := func() { g.proven.DatabaseBytes, g.proven.InUseBytes = 6<<30, 6<<30 }
			if late {
				g.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase {
					large()
					return etcdv1alpha2.SnapshotComplete
				}
			} else {
				large()
			}
			before := g.cluster()
			g.create(newJob("again"))
			ended := g.finish("again")
			require.Equal(t, "True/"+backupsv1alpha1.ReasonMemoryTooSmall, condition(ended, "Stalled"), ended.Status.Message)
			require.Contains(t, ended.Status.Message, `init container "restore" 128Mi of memory`)
			g.untouched(before)
		})
	}
}

// A platform may allow a tenant one etcd. Its quota is used up while the live cluster is there.
func TestAQuotaOfOneClusterLetsItBeRestored(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	const count = "count/etcdclusters.etcd-operator.cozystack.io"
	g.quota(amounts(count, "1"), amounts(count, "1"))
	g.when("again", backupsv1alpha1.ReasonRetrying)
	require.Nil(t, g.cluster(), "it is deleted, and the quota controller has not noticed yet")
	g.spend(amounts(count, "1"), amounts(count, "0"))
	job := g.finish("again")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
}

// Somebody else takes the room that the deletion has made. The restore says who, and goes on once there is room again.
func TestRoomThatSomebodyElseTakes(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Deleted") == "True/FormerClusterGone" })
	for _, name := range []string{"greedy-0", "greedy-1", "greedy-2"} {
		g.create(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "c"}}}})
	}
	g.quota(amounts("pods", "3"), amounts("pods", "3"))
	g.late = 2 * time.Minute
	job := g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "ResourceQuota") })
	require.Contains(t, job.Status.Message, `ResourceQuota "tenant" allows 3 of pods`)
	require.Contains(t, job.Status.Message, "most: Pod greedy-0 1, Pod greedy-1 1")
	require.Contains(t, job.Status.Message, "it starts by itself once there is room")
	g.spend(amounts("pods", "6"), amounts("pods", "3"))
	job = g.finish("again")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
}

// What is reckoned here must be what the API server does.
func TestLimitsAreThoseOfTheAPIServer(t *testing.T) {
	chart := corev1.ResourceRequirements{Limits: amounts("cpu", "1", "memory", "512Mi"), Requests: amounts("cpu", "100m", "memory", "512Mi")}
	for _, c := range []struct {
		name   string
		hard   corev1.ResourceList
		scopes []corev1.ResourceQuotaScope
		item   corev1.LimitRangeItem
		let    bool
	}{
		{"quota on limits", amounts("limits.memory", "8Gi"), nil, corev1.LimitRangeItem{}, false},
		{"quota on limits of Pods that end", amounts("limits.memory", "8Gi"), []corev1.ResourceQuotaScope{"Terminating"}, corev1.LimitRangeItem{}, true},
		{"quota on limits of Pods that run on", amounts("limits.memory", "8Gi"), []corev1.ResourceQuotaScope{"NotTerminating", "NotBestEffort"}, corev1.LimitRangeItem{}, false},
		{"quota on ephemeral storage", amounts("requests.ephemeral-storage", "1Gi"), nil, corev1.LimitRangeItem{}, true},
		{"full, small default", amounts("limits.memory", "1536Mi"), nil, container(nil, nil, amounts("memory", "128Mi")), true},
		{"full, large default", amounts("limits.memory", "1536Mi"), nil, container(nil, nil, amounts("memory", "1Gi")), false},
		{"full CPU", amounts("cpu", "300m", "requests.memory", "1536Mi"), nil, corev1.LimitRangeItem{}, true},
		{"full storage", amounts("requests.storage", "3Gi", "gold.storageclass.storage.k8s.io/requests.storage", "3Gi"), nil, corev1.LimitRangeItem{}, true},
		{"too little storage", amounts("gold.storageclass.storage.k8s.io/requests.storage", "2Gi"), nil, corev1.LimitRangeItem{}, false},
		{"ratio", nil, nil, container(nil, amounts("cpu", "4"), amounts("cpu", "100m")), false},
		{"ratio that is kept to", nil, nil, container(nil, amounts("cpu", "10"), amounts("cpu", "500m")), true},
		{"minimum", nil, nil, corev1.LimitRangeItem{Type: corev1.LimitTypeContainer, Min: amounts("memory", "100Mi")}, false},
		{"maximum, which is the default too", nil, nil, container(amounts("memory", "512Mi"), nil, nil), true},
		{"default below the request", nil, nil, container(nil, nil, amounts("memory", "32Mi")), false},
		{"maximum of a Pod", nil, nil, corev1.LimitRangeItem{Type: corev1.LimitTypePod, Max: amounts("memory", "512Mi")}, true},
		{"minimum of a Pod", nil, nil, corev1.LimitRangeItem{Type: corev1.LimitTypePod, Min: amounts("cpu", "100m")}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			if c.hard != nil {
				g.create(&corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "tenant"}, Spec: corev1.ResourceQuotaSpec{Hard: c.hard, Scopes: c.scopes}})
				none := corev1.ResourceList{}
				for name := range c.hard {
					none[name] = resource.Quantity{}
				}
				g.spend(c.hard, none)
			}
			if c.item.Type != "" {
				g.limitRange(c.item)
			}
			limits, err := g.reconciler().preflight().LimitsOf(t.Context(), g.ns)
			require.NoError(t, err)
			members := preflight.ClusterObjects(etcdv1alpha2.EtcdClusterSpec{Resources: chart, Storage: etcdv1alpha2.StorageSpec{Size: resource.MustParse("1Gi")}}, "gold", "")
			refusal := limits.Refusal(members, preflight.Objects{}, preflight.Objects{})
			require.Equal(t, c.let, refusal == "", refusal)
			refused := g.admit(members)
			require.Equal(t, c.let, refused == nil, "%v", refused)
		})
	}
}

// admit makes the objects, and returns the first refusal.
func (g *rig) admit(o preflight.Objects) error {
	for i := range o.Claims {
		claim := o.Claims[i].DeepCopy()
		claim.Namespace, claim.GenerateName, claim.Spec.AccessModes = g.ns, "data-", []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		if err := g.admin.Create(g.t.Context(), claim); err != nil {
			return err
		}
	}
	for i := range o.Pods {
		pod := o.Pods[i].DeepCopy()
		pod.Namespace, pod.GenerateName = g.ns, "etcd-"
		for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
			for j := range containers {
				containers[j].Image = "etcd"
			}
		}
		if err := g.admin.Create(g.t.Context(), pod); err != nil {
			return err
		}
	}
	return nil
}

func (withoutRight) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return apierrors.NewForbidden(corev1.Resource("resourcequotas"), "", nil)
}

func TestLimitsThatMayNotBeReadAreLeftToTheMembers(t *testing.T) {
	require.NoError(t, (&Reconciler{Tools: Tools{Reader: withoutRight{}}}).preflight().CheckLimits(t.Context(), &etcdv1alpha2.EtcdCluster{}, true, 0))
}
