package autoscaler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

func TestAnEtcdWithoutPressureCostsNoWritesAndNoLists(t *testing.T) {
	p := newFakePlatform(t)
	first := p.settle()
	lists := p.liveLists
	require.Equal(t, "Watching", reasonOf(first, "Ready"))
	p.usage.DBSize = p.usage.DBSize + mi
	p.usage.Memory = 200 * mi
	require.Equal(t, first.ResourceVersion, p.settle().ResourceVersion)
	require.Equal(t, lists, p.liveLists)
	p.restart()
	require.Equal(t, first.ResourceVersion, p.settle().ResourceVersion)
}

func TestOneOOMKillRaisesMemoryOnceAndAFailedRolloutWithdrawsIt(t *testing.T) {
	p := newFakePlatform(t)
	p.settle()
	p.oomKill()
	require.Equal(t, "768Mi", p.settle().Status.Memory.String())
	p.restart()
	p.now = p.now.Add(20 * time.Minute)
	require.Equal(t, "768Mi", p.settle().Status.Memory.String())

	p.editEtcd(func(e *gitopsv1alpha1.Etcd) {
		e.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: "RequestFailed"}}
	})
	a := p.settle()
	require.Equal(t, "512Mi", a.Status.Memory.String())
	require.Equal(t, "RolloutFailed", a.Shortages()[0].Reason)
	p.editEtcd(func(e *gitopsv1alpha1.Etcd) { e.Status.Conditions = nil })
	p.now = p.now.Add(10 * time.Minute)
	require.Equal(t, "768Mi", p.settle().Status.Memory.String())
}

func TestComputeIsRefusedBesideAVerticalPodAutoscaler(t *testing.T) {
	p := newFakePlatform(t)
	p.usage.Memory = 410 * mi
	require.Equal(t, "768Mi", p.settle().Status.Memory.String())

	vpa := &unstructured.Unstructured{Object: map[string]any{
		"metadata": map[string]any{"namespace": "tenant", "name": "vpa"},
		"spec":     map[string]any{"targetRef": map[string]any{"kind": "EtcdCluster", "name": "etcd"}},
	}}
	vpa.SetGroupVersionKind(rolloutdiff.AutoscalerKind)
	p = newFakePlatform(t, vpa)
	p.usage.Memory = 410 * mi
	a := p.settle()
	require.Nil(t, a.Status.Memory)
	require.Equal(t, "OwnedByVPA", reasonOf(a, "MemoryLimited"))
	require.Equal(t, "1Gi", a.Status.Quota.String())
}

func TestAVolumeThatCannotGrowIsNotAskedTo(t *testing.T) {
	for reason, prevent := range map[string]func(*fakePlatform){
		"NotExpandable":  (*fakePlatform).forbidExpansion,
		"RolloutBlocked": func(p *fakePlatform) { p.maxAdmittedSize = 3072 * mi },
		"NamespaceLimit": func(p *fakePlatform) {
			limits := &corev1.LimitRange{ObjectMeta: named("limits", nil, "")}
			limits.Spec.Limits = []corev1.LimitRangeItem{
				{Type: corev1.LimitTypePersistentVolumeClaim, Max: corev1.ResourceList{corev1.ResourceStorage: *quantity(3072 * mi)}},
			}
			require.NoError(p, p.Create(p.Context(), limits))
		},
	} {
		p := newFakePlatform(t)
		p.usage.Quota = 1024 * mi
		prevent(p)
		p.usage.DBSize = 900 * mi
		p.usage.DBInUse = 900 * mi
		require.Equal(t, "1192Mi", p.settle().Status.Quota.String(), reason)
		p.restart()
		p.usage = etcd.Usage{DBSize: 1100 * mi, DBInUse: 1100 * mi, Quota: 1192 * mi}
		a := p.settle()
		require.Equal(t, "3Gi", a.Status.Size.String(), reason)
		require.Equal(t, reason, a.Shortages()[0].Reason)
		require.Equal(t, a.ResourceVersion, p.settle().ResourceVersion, "a lasting shortage is written once")
	}
}

func TestADefragmentationFollowsThePolicyForChanges(t *testing.T) {
	for policy, approved := range map[string]string{"": "true", "Manual": ""} {
		p := newFakePlatform(t)
		p.editEtcd(func(e *gitopsv1alpha1.Etcd) { e.Annotations = map[string]string{opsv1alpha1.AnnotationChanges: policy} })
		p.usage.DBSize = 900 * mi
		require.Equal(t, "1Gi", p.settle().Status.Quota.String())
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		require.NoError(t, p.List(t.Context(), requests))
		require.Len(t, requests.Items, 1)
		require.True(t, requests.Items[0].AwaitsApproval())
		require.Equal(t, approved, requests.Items[0].Annotations[opsv1alpha1.AnnotationAutoApprove])

		p.usage.DBInUse = 900 * mi
		require.Equal(t, "1696Mi", p.settle().Status.Quota.String())
		require.NoError(t, p.List(t.Context(), requests))
		require.Equal(t, policy == "Manual", len(requests.Items) == 0, "a proposal that would no longer help is deleted")
	}
}

func TestOnlyTheOldestAutoscalerOfAnEtcdApplies(t *testing.T) {
	a := newFakePlatform(t, newAutoscaler("earlier")).settle()
	require.Equal(t, "AutoscalerRefused", reasonOf(a, "Stalled"))
	require.Nil(t, a.Status.Size)
}

func TestAQuotaOnMemoryDoesNotHideOneOnStorage(t *testing.T) {
	for _, memory := range []int64{8192 * mi, 1024 * mi} {
		quota := &corev1.ResourceQuota{ObjectMeta: named("quota", nil, "")}
		quota.Status.Hard = corev1.ResourceList{"limits.memory": *quantity(memory), "requests.storage": *quantity(8192 * mi)}
		p := newFakePlatformWith(t, specOf(2432*mi, 1024*mi), 2432*mi, quota)
		p.usage.DBSize = 900 * mi
		p.usage.DBInUse = 900 * mi
		a := p.settle()
		require.Equal(t, "2432Mi 1Gi 512Mi", valuesOf(a))
		require.Equal(t, "NamespaceLimit", a.Shortages()[0].Reason)
		require.Contains(t, a.Shortages()[0].Message, "requests.storage")
	}
}

func TestAMemberThatReturnsWithALargerFileIsNoGrowth(t *testing.T) {
	for file, requests := range map[int64]int{200 * mi: 0, 230 * mi: 1} {
		p := newFakePlatformWith(t, specOf(1024*mi, 256*mi), 1024*mi)
		p.usage.DBSize = mi
		p.usage.DBInUse = mi
		p.files["etcd-1"] = file
		p.setDown("etcd-1", true)
		p.settle()
		p.setDown("etcd-1", false)
		require.Equal(t, "1Gi 256Mi 512Mi", valuesOf(p.settle()))
		require.Len(t, p.requests(opsv1alpha1.Defragment), requests, "only a file above the threshold is defragmented")
	}
}

func TestTheWritesOfALiveRestoreAreNoGrowth(t *testing.T) {
	for _, checkedMeanwhile := range []bool{true, false} {
		job := &backupsv1alpha1.RestoreJob{ObjectMeta: named("restore", nil, "")}
		p := newFakePlatform(t, job)
		p.settle()
		l, err := p.locks.Get(t.Context(), etcdKey.Namespace, etcdKey.Name)
		require.NoError(t, err)
		l.Acquire(lock.Claim{Kind: "RestoreJob", Name: job.Name, UID: job.UID})
		l.RecordWrite(lock.LiveWrite{From: metav1.NewTime(p.now.Add(time.Second))})
		require.NoError(t, p.locks.Save(t.Context(), l))
		p.usage.DBSize = 500 * mi
		p.usage.DBInUse = 500 * mi
		if checkedMeanwhile {
			require.Equal(t, "Suspended", reasonOf(p.settle(), "Ready"))
		}
		require.NoError(t, p.Delete(t.Context(), job))
		a := p.settle()
		require.Equal(t, "3Gi 1Gi 512Mi", valuesOf(a))
		require.Equal(t, "Watching", reasonOf(a, "Ready"))
	}
}

// fragmentedAtTheMaximum returns a platform whose first Defragment request has just ended.
func fragmentedAtTheMaximum(t *testing.T, phase opsv1alpha1.Phase, reason string) *fakePlatform {
	p := newFakePlatformWith(t, specOf(20480*mi, 8192*mi), 20480*mi)
	p.usage.DBSize = 8000 * mi
	p.settle()
	p.end(&p.requests(opsv1alpha1.Defragment)[0], phase, reason)
	return p
}

func TestADefragmentationThatKilledAMemberIsNotRepeatedWithTheSameMemory(t *testing.T) {
	p := fragmentedAtTheMaximum(t, opsv1alpha1.Failed, opsv1alpha1.ReasonOutOfMemory)
	p.oomKill()
	p.now = p.now.Add(3 * time.Hour)
	a := p.settle()
	requests := p.requests(opsv1alpha1.Defragment)
	require.Len(t, requests, 1)
	require.Equal(t, opsv1alpha1.Failed, requests[0].Status.Phase)
	require.Contains(t, a.Shortages()[0].Message, requests[0].Name)

	p.restartMember("etcd-0", specOf(20480*mi, 8192*mi))
	require.Contains(t, p.settle().Shortages()[0].Message, "maxQuota")
	require.Empty(t, p.requests(opsv1alpha1.Defragment)[0].Status.Phase, "a new one has replaced it")
}

func TestADeniedDefragmentationDoesNotHoldUpTheNext(t *testing.T) {
	p := fragmentedAtTheMaximum(t, opsv1alpha1.Denied, opsv1alpha1.ReasonDatabaseFull)
	p.settle()
	p.settle()
	require.Empty(t, p.requests(opsv1alpha1.Defragment)[0].Status.Phase, "a new one has replaced it")
}

func TestItDefragmentsWhileALargerQuotaIsNotRolledOut(t *testing.T) {
	p := newFakePlatform(t)
	p.usage.DBSize = 1000 * mi
	p.usage.DBInUse = 1000 * mi
	require.Equal(t, "1888Mi", p.settle().Status.Quota.String())
	p.editEtcd(func(e *gitopsv1alpha1.Etcd) { e.Status.GitOps.ChangeRequestStatus = gitopsv1alpha1.Failed })
	p.usage.DBInUse = mi
	p.settle()
	require.Len(t, p.requests(opsv1alpha1.Defragment), 1)
}
