package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// hasDefragmented matches the metrics of a member that has defragmented its database since it started.
var hasDefragmented = regexp.MustCompile(`(?m)^etcd_disk_backend_defrag_duration_seconds_count [1-9]`)

func (r *defaultRun) replace() {
	r.replaceWith(map[string]any{"method": "Replace"}, "")
}

// replaceToTime omits the safety snapshot, which is the same as in replace.
func (r *defaultRun) replaceToTime() {
	r.replaceWith(map[string]any{"method": "Replace", "recoveryTime": r.moment, "safetySnapshot": false}, "before")
}

// replaceWith requires that no member becomes unready again once all new members are ready.
func (r *defaultRun) replaceWith(options map[string]any, wantLogged string) {
	old := r.members()
	restore := r.restore(r.base, options)
	var firstReady map[string]string
	r.complete(job{restore.name, func(ctx context.Context) (progress, error) {
		now, jobErr := restore.progress(ctx)
		pods, podErr := r.memberPods(ctx)
		if voters := newVotersReadySince(pods, old); firstReady == nil && len(voters) == len(old) {
			firstReady = voters
			r.logStep("all new members are ready")
		}
		return now, errors.Join(jobErr, podErr)
	}})

	r.checkData(r.plane, true)
	r.checkData(prefixed{r.tenant}, true)
	require.Equal(r.t, wantLogged, r.plane.get("logged"))
	r.probe.awaitSeen("changed", "before")
	require.NotNil(r.t, firstReady, "the new members were never all ready")
	require.Equal(r.t, firstReady, newVotersReadySince(r.members(), old), "a member became unready again")
}

// newVotersReadySince returns when each ready voter last became ready, except for the old Pods.
func newVotersReadySince(pods, old []corev1.Pod) map[string]string {
	since := map[string]string{}
	for _, pod := range pods {
		isOld := slices.ContainsFunc(old, func(p corev1.Pod) bool { return p.UID == pod.UID })
		if isOld || !ready(pod) || pod.Labels[etcdv1alpha2.LabelRole] != etcdv1alpha2.RoleVoter {
			continue
		}
		for _, condition := range pod.Status.Conditions {
			if condition.Type == corev1.PodReady {
				since[pod.Name] = condition.LastTransitionTime.Format(time.TimeOnly)
			}
		}
	}
	return since
}

// defragment asks etcd whether it has defragmented, because files with few free pages do not show that.
func (r *defaultRun) defragment() {
	r.complete(r.request(opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.Defragment}))
	r.awaitHealthy()
	for _, pod := range r.members() {
		require.True(r.t, hasDefragmented.MatchString(r.memberMetrics(pod)), "%s was not defragmented", pod.Name)
	}
	r.checkNothingLost()
}

func (tn *tenant) memberMetrics(member corev1.Pod) string {
	var metrics []byte
	direct := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 20 * time.Second}
	eventually(tn.t, "the metrics of member "+member.Name, func(context.Context) error {
		response, err := direct.Get("http://" + net.JoinHostPort(member.Status.PodIP, "2381") + "/metrics")
		if err != nil {
			return err
		}
		metrics, err = io.ReadAll(response.Body)
		return errors.Join(err, response.Body.Close())
	})
	return string(metrics)
}

func (r *defaultRun) restartMembers() {
	c := &cell{tenant: r.tenant, before: r.members()}
	request := requestOf(opsv1alpha1.Restart)(c)
	r.complete(request)
	checkRestarted(c, request)
	r.checkNothingLost()
}

func (r *defaultRun) replaceMember() {
	c := &cell{tenant: r.tenant, member: r.follower()}
	request := requestOf(opsv1alpha1.ReplaceMember)(c)
	r.complete(request)
	checkReplaced(c, request)
	r.checkNothingLost()
}

func (r *defaultRun) testRestore() {
	const requested = "now"
	backup := &backupsv1alpha1.Backup{ObjectMeta: r.meta(r.base)}
	r.patch(backup, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, backupsv1alpha1.AnnotationNextVerification, requested))

	var result progress
	r.complete(job{r.base, func(ctx context.Context) (progress, error) {
		now := &backupsv1alpha1.Backup{}
		err := r.Get(ctx, r.key(r.base), now)
		conditions := now.Status.Conditions
		result = progress{ended: now.Annotations[backupsv1alpha1.AnnotationNextVerification] != requested}
		result.succeeded = meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionVerified) &&
			meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionRestorable)
		for _, condition := range conditions {
			result.message += condition.Type + ": " + condition.Message + ". "
		}
		return result, err
	}})
	require.Regexp(r.t, `started from the snapshot at \S+ and has 24\d{4} keys`, result.message)
	r.checkNothingLost()
}

func (r *defaultRun) undelete() {
	const entry = "ConfigMap deleted"
	original := r.plane.contents(metav1.NamespaceDefault)[entry]
	require.NotEmpty(r.t, original, "a failed undelete has left it deleted: run live-restore first")
	r.plane.configMaps("a deletion", func(ctx context.Context, configMaps corev1client.ConfigMapInterface) error {
		return client.IgnoreNotFound(configMaps.Delete(ctx, "deleted", metav1.DeleteOptions{}))
	})

	r.complete(r.restore(r.base, map[string]any{"controlPlane": r.plane.name, "undelete": "configmap/default/deleted"}))
	require.Equal(r.t, original, r.plane.contents(metav1.NamespaceDefault)[entry])
	r.checkNothingLost()
}

func (r *defaultRun) restoreLive() {
	r.complete(r.restore(r.base, map[string]any{"controlPlane": r.plane.name}))
	r.checkData(r.plane, true)
	r.checkData(prefixed{r.tenant}, false)
	r.probe.awaitSeen("changed", "before")
}

// recoverQuorum does not check the client's writes, because the survivor may lack the last ones.
func (r *defaultRun) recoverQuorum() {
	r.setChanges(opsv1alpha1.ChangesOff) // Otherwise the controller corrects the affinity that destroyVolume sets.
	members := r.members()
	for _, lost := range members[1:] {
		r.logStep("destroying the volume of member %s", lost.Name)
		r.destroyVolume(lost.Name)
	}
	(&cell{tenant: r.tenant}).awaitNoneReady()

	r.complete(r.request(opsv1alpha1.EtcdOpsRequestSpec{
		Type: opsv1alpha1.RecoverFromQuorumLoss, Member: members[0].Name, BackupClassName: r.class,
	}))
	r.awaitHealthy()
	r.checkData(r.plane, false)
	r.checkData(prefixed{r.tenant}, false)
}

// migrate moves to larger volumes of the same StorageClass, so that the cluster needs only one class on disks.
func (r *defaultRun) migrate() {
	etcd := &etcdv1alpha2.EtcdCluster{}
	require.NoError(r.t, r.Get(r.t.Context(), r.key(release), etcd))
	size := resource.NewQuantity(etcd.Spec.Storage.Size.Value()+1<<30, resource.BinarySI)

	r.complete(r.request(opsv1alpha1.EtcdOpsRequestSpec{
		Type:             opsv1alpha1.StorageMigration,
		StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: setting("DISK_CLASS", ""), Size: size},
		BackupClassName:  r.class,
		Confirm:          r.namespace + "/" + release,
	}))
	r.awaitHealthy()
	for _, pod := range r.members() {
		claim := &corev1.PersistentVolumeClaim{}
		require.NoError(r.t, r.Get(r.t.Context(), r.key("data-"+pod.Name), claim))
		require.Equal(r.t, size.Value(), claim.Spec.Resources.Requests.Storage().Value(), "claim %s", claim.Name)
	}
	r.checkNothingLost()
}
