package restorejob

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func amounts(pairs ...string) corev1.ResourceList {
	list := corev1.ResourceList{}
	for i := 0; i < len(pairs); i += 2 {
		list[corev1.ResourceName(pairs[i])] = resource.MustParse(pairs[i+1])
	}
	return list
}

// quota creates a ResourceQuota and sets its status, since no quota controller runs here.
func (f *fixture) quota(hard, used corev1.ResourceList) {
	f.t.Helper()
	q := &corev1.ResourceQuota{Name: "tenant", Spec: corev1.ResourceQuotaSpec{Hard: hard}}
	f.create(q)
	f.setQuotaUsage(hard, used)
}

func (f *fixture) setQuotaUsage(hard, used corev1.ResourceList) {
	f.t.Helper()
	q := &corev1.ResourceQuota{}
	require.NoError(f.t, f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: f.ns, Name: "tenant"}, q))
	q.Status = corev1.ResourceQuotaStatus{Hard: hard, Used: used}
	require.NoError(f.t, f.admin.Status().Update(f.t.Context(), q))
}

func (f *fixture) limitRange(item corev1.LimitRangeItem) {
	f.t.Helper()
	f.create(&corev1.LimitRange{
		Name: "tenant", Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{item}},
	})
}

func container(most, ratio, defaults corev1.ResourceList) corev1.LimitRangeItem {
	return corev1.LimitRangeItem{Type: corev1.LimitTypeContainer, Max: most, MaxLimitRequestRatio: ratio, Default: defaults}
}

// setupWithResources creates a tenant whose members have the chart's default resources.
func (f *fixture) setupWithResources() {
	f.t.Helper()
	cluster := chartCluster(f.ns, true)
	cluster.Object["spec"].(map[string]any)["resources"] = map[string]any{
		"limits": map[string]any{"cpu": "1", "memory": "512Mi"}, "requests": map[string]any{"cpu": "100m", "memory": "512Mi"},
	}
	f.create(newRelease(), newBackup())
	f.apply(cluster)
	f.ops.up()
}

// Quotas and LimitRanges can change after the running members were admitted, and those have no restore init container.
func TestClusterIsKeptIfTheNamespaceWouldRejectNewMembers(t *testing.T) {
	for _, c := range []struct {
		name    string
		limit   func(f *fixture)
		message []string
	}{
		{"a quota on limits", func(f *fixture) { f.quota(amounts("limits.memory", "8Gi"), amounts("limits.memory", "1536Mi")) },
			[]string{`ResourceQuota "tenant"`, `init container "install-tools"`, "default.memory"}},
		{"a quota that is used up, and a large default", func(f *fixture) {
			f.quota(amounts("limits.memory", "1536Mi"), amounts("limits.memory", "1536Mi"))
			f.limitRange(container(nil, nil, amounts("cpu", "250m", "memory", "1Gi")))
		}, []string{`ResourceQuota "tenant" allows 1536Mi of limits.memory; the new members need 2Gi`, `init container "install-tools"`}},
		{"a ratio", func(f *fixture) {
			f.limitRange(container(nil, amounts("cpu", "4"), nil))
		}, []string{`LimitRange "tenant"`, "at most 4 times the request"}},
		{"fewer Pods than members", func(f *fixture) {
			f.quota(amounts("pods", "2"), amounts("pods", "3"))
		}, []string{`ResourceQuota "tenant" allows 2 of pods`}},
		{"smaller volumes", func(f *fixture) {
			f.limitRange(corev1.LimitRangeItem{Type: corev1.LimitTypePersistentVolumeClaim, Max: amounts("storage", "500Mi")})
		}, []string{`LimitRange "tenant"`, "spec.storage.size"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupWithResources()
			c.limit(f)
			before := f.cluster()
			for _, name := range []string{"dry-run", "again"} {
				f.create(newJob(name))
				if name == "dry-run" {
					f.setOptions(name, map[string]any{"dryRun": true})
				}
				ended := f.finish(name)
				require.Equal(t, "True/"+backupsv1alpha1.ReasonMembersNotAdmitted, condition(ended, "Stalled"), ended.Status.Message)
				for _, part := range c.message {
					require.Contains(t, ended.Status.Message, part)
				}
			}
			f.requireUntouched(before)
		})
	}
}

// A Cozystack tenant with quotas has a default limit of 128Mi, which is enough until the data grow. The size of the live data counts too,
// because a rollback restores them.
func TestRestoreThatWouldBeOOMKilledIsRefused(t *testing.T) {
	for _, late := range []bool{false, true} {
		t.Run(fmt.Sprintf("large safety snapshot %t", late), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupWithResources()
			f.patchCluster(`{"spec":{"storage":{"size":"20Gi"},"options":{"quotaBackendBytes":8589934592}}}`)
			f.limitRange(container(nil, nil, amounts("cpu", "250m", "memory", "128Mi")))
			large := func() {
				f.verified.DatabaseBytes = 6 << 30
				f.verified.InUseBytes = 6 << 30
			}
			if late {
				f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase {
					large()
					return etcdv1alpha2.SnapshotComplete
				}
			} else {
				large()
			}
			before := f.cluster()
			f.create(newJob("again"))
			ended := f.finish("again")
			require.Equal(t, "True/"+backupsv1alpha1.ReasonMemoryTooSmall, condition(ended, "Stalled"), ended.Status.Message)
			require.Contains(t, ended.Status.Message, `init container "restore" 128Mi of memory`)
			f.requireUntouched(before)
		})
	}
}

// A platform may allow one etcd per tenant. That quota is used up while the live cluster exists.
func TestQuotaOfOneClusterAllowsARestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	const count = "count/etcdclusters.etcd-operator.cozystack.io"
	f.quota(amounts(count, "1"), amounts(count, "1"))
	f.runUntilReason("again", backupsv1alpha1.ReasonRetrying)
	require.Nil(t, f.cluster(), "it is deleted, and the quota controller has not noticed yet")
	f.setQuotaUsage(amounts(count, "1"), amounts(count, "0"))
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

// Other Pods take the quota that the deletion freed. The restore names them, and continues once there is capacity.
func TestQuotaTakenByOtherPodsIsReported(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Deleted") == "True/FormerClusterGone" })
	for _, name := range []string{"greedy-0", "greedy-1", "greedy-2"} {
		f.create(&corev1.Pod{
			Name: name, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "c"}}},
		})
	}
	f.quota(amounts("pods", "3"), amounts("pods", "3"))
	f.clockOffset = 2 * time.Minute
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "ResourceQuota") })
	require.Contains(t, job.Status.Message, `ResourceQuota "tenant" allows 3 of pods`)
	require.Contains(t, job.Status.Message, "largest: Pod greedy-0 1, Pod greedy-1 1")
	require.Contains(t, job.Status.Message, "it starts automatically once the cause is gone")
	f.setQuotaUsage(amounts("pods", "6"), amounts("pods", "3"))
	job = f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

// The preflight check must agree with the API server's admission.
func TestLimitsCheckMatchesTheAPIServer(t *testing.T) {
	chart := corev1.ResourceRequirements{Limits: amounts("cpu", "1", "memory", "512Mi"), Requests: amounts("cpu", "100m", "memory", "512Mi")}
	for _, c := range []struct {
		name     string
		hard     corev1.ResourceList
		scopes   []corev1.ResourceQuotaScope
		item     corev1.LimitRangeItem
		admitted bool
	}{
		{"quota on limits", amounts("limits.memory", "8Gi"), nil, corev1.LimitRangeItem{}, false},
		{
			"quota on limits of terminating Pods", amounts("limits.memory", "8Gi"), []corev1.ResourceQuotaScope{"Terminating"},
			corev1.LimitRangeItem{}, true,
		},
		{
			"quota on limits of long-running Pods", amounts("limits.memory", "8Gi"),
			[]corev1.ResourceQuotaScope{"NotTerminating", "NotBestEffort"}, corev1.LimitRangeItem{}, false,
		},
		{"quota on ephemeral storage", amounts("requests.ephemeral-storage", "1Gi"), nil, corev1.LimitRangeItem{}, true},
		{"full, small default", amounts("limits.memory", "1536Mi"), nil, container(nil, nil, amounts("memory", "128Mi")), true},
		{"full, large default", amounts("limits.memory", "1536Mi"), nil, container(nil, nil, amounts("memory", "1Gi")), false},
		{"full CPU", amounts("cpu", "300m", "requests.memory", "1536Mi"), nil, corev1.LimitRangeItem{}, true},
		{
			"full storage", amounts("requests.storage", "3Gi", "gold.storageclass.storage.k8s.io/requests.storage", "3Gi"), nil,
			corev1.LimitRangeItem{}, true,
		},
		{"too little storage", amounts("gold.storageclass.storage.k8s.io/requests.storage", "2Gi"), nil, corev1.LimitRangeItem{}, false},
		{"ratio", nil, nil, container(nil, amounts("cpu", "4"), amounts("cpu", "100m")), false},
		{"ratio that is met", nil, nil, container(nil, amounts("cpu", "10"), amounts("cpu", "500m")), true},
		{"minimum", nil, nil, corev1.LimitRangeItem{Type: corev1.LimitTypeContainer, Min: amounts("memory", "100Mi")}, false},
		{"maximum, which is the default too", nil, nil, container(amounts("memory", "512Mi"), nil, nil), true},
		{"default below the request", nil, nil, container(nil, nil, amounts("memory", "32Mi")), false},
		{"maximum of a Pod", nil, nil, corev1.LimitRangeItem{Type: corev1.LimitTypePod, Max: amounts("memory", "512Mi")}, true},
		{"minimum of a Pod", nil, nil, corev1.LimitRangeItem{Type: corev1.LimitTypePod, Min: amounts("cpu", "100m")}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			if c.hard != nil {
				f.create(&corev1.ResourceQuota{
					Name: "tenant", Spec: corev1.ResourceQuotaSpec{Hard: c.hard, Scopes: c.scopes},
				})
				none := corev1.ResourceList{}
				for name := range c.hard {
					none[name] = resource.Quantity{}
				}
				f.setQuotaUsage(c.hard, none)
			}
			if c.item.Type != "" {
				f.limitRange(c.item)
			}
			limits, err := (&preflight.Checks{Reader: deps.Uncached{Reader: f.admin}}).LimitsOf(t.Context(), f.ns)
			require.NoError(t, err)
			members := preflight.ClusterObjects(etcdv1alpha2.EtcdClusterSpec{
				Resources: chart, Storage: etcdv1alpha2.StorageSpec{Size: resource.MustParse("1Gi")},
			}, "gold", "")
			refusal := limits.Refusal(members, preflight.Objects{}, preflight.Objects{})
			require.Equal(t, c.admitted, refusal == "", refusal)
			refused := f.admit(members)
			require.Equal(t, c.admitted, refused == nil, "%v", refused)
		})
	}
}

// admit creates the objects, and returns the first error.
func (f *fixture) admit(o preflight.Objects) error {
	for i := range o.Claims {
		claim := o.Claims[i].DeepCopy()
		claim.Namespace = f.ns
		claim.GenerateName = "data-"
		claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		if err := f.admin.Create(f.t.Context(), claim); err != nil {
			return err
		}
	}
	for i := range o.Pods {
		pod := o.Pods[i].DeepCopy()
		pod.Namespace = f.ns
		pod.GenerateName = "etcd-"
		for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
			for j := range containers {
				containers[j].Image = "etcd"
			}
		}
		if err := f.admin.Create(f.t.Context(), pod); err != nil {
			return err
		}
	}
	return nil
}
