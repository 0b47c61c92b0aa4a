package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// skipSafety records that there is no safety snapshot. It refuses if the members are unready but still have all data.
func skipSafety(ctx context.Context, rc *steps.Context) error {
	if full, err := databaseFull(ctx, rc); err != nil {
		return err
	} else if full {
		return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "no safety snapshot can be taken, "+
			"because the database is full (alarm NOSPACE) and no member is ready. The members have all data. "+
			"Raise spec.options.quotaBackendBytes of the EtcdCluster (chart value quotaBackendBytes), which also clears the alarm; "+
			"or, to discard what the Backup does not have, "+
			"set spec.options.safetySnapshot to false. Then create a new RestoreJob")
	}
	if err := awaitIntactMembers(ctx, rc); err != nil {
		return err
	}
	rc.Checkpoint.Safety = &checkpoint.SafetySnapshot{ClusterUID: rc.LiveUID(), Skipped: steps.SafetySkipReason(rc.State)}
	return rc.SaveCheckpoint(ctx)
}

// databaseFull reports whether a quorum answers, each member with only the alarm NOSPACE. Such members are not ready, but have all data.
func databaseFull(ctx context.Context, rc *steps.Context) (bool, error) {
	answers, quorum, err := liveAnswers(ctx, rc)
	onlyNoSpace := func(a observed.MemberStatus) bool {
		return len(a.Alarms) > 0 && !slices.ContainsFunc(a.Alarms,
			func(alarm string) bool { return !strings.Contains(alarm, state.NoSpace) })
	}
	return quorum && !slices.ContainsFunc(answers, func(a observed.MemberStatus) bool { return !onlyNoSpace(a) }), err
}

// restartGrace is how long a restore waits for members whose Pods have ended, or were just recreated.
const restartGrace = 2 * time.Minute

// awaitIntactMembers keeps a restore from deleting a cluster without a safety snapshot while the cluster lacks nothing but new Pods,
// as after a graceful node shutdown. The volumes of such members still have all data.
func awaitIntactMembers(ctx context.Context, rc *steps.Context) error {
	if rc.Cluster == nil {
		return nil
	}
	ended, starting, err := restartablePods(ctx, rc)
	if err != nil {
		return err
	}
	q := rc.State.Quorum
	switch {
	case len(ended)+starting == 0 || q.ReadyVoters+len(ended)+starting < q.Needed:
		return nil
	case rc.State.Now.Sub(rc.State.Job.StartedAt) < restartGrace:
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForQuorum, "waiting for members whose Pods have ended or are starting")
	case len(ended) == 0:
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "no safety snapshot can be taken, because member Pods have ended. "+
		"Their volumes are intact: run \"kubectl -n %s delete pod %s\" to bring the cluster back with all its data. "+
		"To restore without a safety snapshot, set spec.options.safetySnapshot to false in a new RestoreJob",
		rc.Job.Namespace, strings.Join(ended, " "))
}

// restartablePods returns the names of member Pods that have ended, and the number that were recreated recently and have not crashed.
// Members that keep their data in memory do not count.
func restartablePods(ctx context.Context, rc *steps.Context) (ended []string, starting int, err error) {
	list := &corev1.PodList{}
	if err := rc.ListOfCluster(ctx, list); err != nil {
		return nil, 0, fmt.Errorf("list member Pods: %w", err)
	}
	medium, _, _ := unstructured.NestedString(rc.Cluster.Object, "spec", "storage", "medium")
	for i := range list.Items {
		pod := &list.Items[i]
		switch owner := metav1.GetControllerOf(pod); {
		case owner == nil || owner.Kind != "EtcdMember" || medium != "":
		case pods.Ended(pod):
			ended = append(ended, pod.Name)
		case recentlyRecreated(rc, pod):
			starting++
		}
	}
	return ended, starting, nil
}

func recentlyRecreated(rc *steps.Context, pod *corev1.Pod) bool {
	crashed := slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.RestartCount > 0 })
	return pod.Spec.NodeName != "" && !crashed && pod.CreationTimestamp.After(rc.State.Job.StartedAt)
}
