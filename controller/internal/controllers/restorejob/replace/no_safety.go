package replace

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// skipSafety records that the restore continues without a safety snapshot, and so retains the old volumes. It refuses if
// they cannot be retained. It also refuses or waits if the members are unready but still have all data, because a user
// could easily bring such a cluster back.
func skipSafety(ctx context.Context, rc *steps.Context) error {
	if err := refuseFullDatabase(ctx, rc); err != nil {
		return err
	}
	if err := awaitIntactMembers(ctx, rc); err != nil {
		return err
	}
	if err := checkDefaultRetention(ctx, rc); err != nil {
		return err
	}

	rc.Checkpoint.Safety = &checkpoint.SafetySnapshot{
		ClusterUID: rc.LiveUID(),
		Skipped:    steps.SafetySkipReason(rc.State),
	}
	return rc.SaveCheckpoint(ctx)
}

// checkSafetyPossible gives a dry run the refusals that skipSafety would give the restore at once.
func checkSafetyPossible(ctx context.Context, rc *steps.Context) error {
	if rc.Cluster == nil || rc.Checkpoint.SkipSafetySnapshot {
		return nil
	}
	if votes, err := rc.CountVoters(ctx); err != nil || votes.CanServe() {
		return err
	}
	if err := refuseFullDatabase(ctx, rc); err != nil {
		return err
	}
	return checkDefaultRetention(ctx, rc)
}

// checkDefaultRetention checks that the old volumes can be retained in place of a safety snapshot. checkRecreation does
// that for the option keepOldVolumes. It also finds the faults of the storage that no option gets past, so a job that
// is refused already is not checked.
func checkDefaultRetention(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if rc.Cluster == nil || cp.KeepVolumesSeconds > 0 || state.Refused(rc.State) {
		return nil
	}
	return withDiscardAdvice(cp, checkCanKeepVolumes(ctx, rc))
}

// checkCanKeepVolumes returns a terminal error if the restore would be refused for retaining the old volumes.
func checkCanKeepVolumes(ctx context.Context, rc *steps.Context) error {
	cluster, err := recreatedCluster(rc)
	if err != nil {
		return err
	}
	checks := rc.Preflight()
	if rc.Checkpoint.SkipAdmissionChecks {
		checks = checks.WithoutDryRuns()
	}
	return checks.CheckKeepOldVolumes(ctx, cluster, rc.State.Now)
}

// withDiscardAdvice adds the way out to a refusal to retain volumes, unless the user has asked for that retention.
func withDiscardAdvice(cp *checkpoint.Checkpoint, err error) error {
	refused := fault.ClassOf(err) == fault.Terminal || apierrors.IsForbidden(err)
	if !refused || cp.KeepVolumesSeconds > 0 {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		"no safety snapshot can be taken without a quorum, and the old volumes cannot be kept: %w. "+
			"To discard what the Backup does not have, set spec.options.safetySnapshot to false in a new RestoreJob", err)
}

func refuseFullDatabase(ctx context.Context, rc *steps.Context) error {
	if full, err := databaseFull(ctx, rc); err != nil || !full {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "no safety snapshot can be taken, "+
		"because the database is full (alarm NOSPACE) and no member is ready. The members have all data. "+
		"%s; or, to discard what the Backup does not have, "+
		"set spec.options.safetySnapshot to false. Then create a new RestoreJob",
		remedies.ClearAlarmFor(cozystack.SpecOwnerOf(rc.Cluster)))
}

// databaseFull reports whether a quorum of members answers, and each has the alarm NOSPACE and no other. Such members
// are not ready, but have all data.
func databaseFull(ctx context.Context, rc *steps.Context) (bool, error) {
	answers, quorum, err := liveAnswers(ctx, rc)
	if err != nil {
		return false, err
	}
	if !quorum {
		return false, nil
	}
	for _, answer := range answers {
		if !onlyNoSpace(answer.Alarms) {
			return false, nil
		}
	}
	return true, nil
}

// onlyNoSpace reports whether there are alarms, and all of them are NOSPACE.
func onlyNoSpace(alarms []string) bool {
	for _, alarm := range alarms {
		if !strings.Contains(alarm, state.NoSpace) {
			return false
		}
	}
	return len(alarms) > 0
}

// restartGrace is how long a restore waits for members whose Pods have ended, or were just recreated.
const restartGrace = 2 * time.Minute

// awaitIntactMembers holds the restore back if new Pods alone would bring the quorum back, as after a graceful node
// shutdown. The volumes still have all data, so they must not be deleted without a safety snapshot. It first waits for
// restartGrace. After that it refuses the restore if a Pod is still in the ended state, and otherwise returns nil.
func awaitIntactMembers(ctx context.Context, rc *steps.Context) error {
	if rc.Cluster == nil {
		return nil
	}
	ended, starting, err := restartablePods(ctx, rc)
	if err != nil {
		return err
	}

	restartable := len(ended) + starting
	quorumCanReturn := rc.State.Quorum.ReadyVoters+restartable >= rc.State.Quorum.Needed
	if restartable == 0 || !quorumCanReturn {
		return nil
	}
	if rc.State.Now.Sub(rc.State.Job.StartedAt) < restartGrace {
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForQuorum,
			"waiting for members whose Pods have ended or are starting")
	}
	if len(ended) == 0 {
		// The new Pods have had their time, and have not become ready.
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		"no safety snapshot can be taken, because member Pods have ended. Their volumes are intact: "+
			"run \"kubectl -n %s delete pod %s\" to bring the cluster back with all its data. "+
			"To restore without a safety snapshot, set spec.options.safetySnapshot to false in a new RestoreJob",
		rc.Job.Namespace, strings.Join(ended, " "))
}

// restartablePods returns the names of the member Pods that have ended. It also counts the Pods that were recreated
// recently and have not crashed. It returns nothing if the members keep their data in memory, because a new Pod then
// has no data.
func restartablePods(ctx context.Context, rc *steps.Context) (ended []string, starting int, err error) {
	list := &corev1.PodList{}
	if err := rc.ListOfCluster(ctx, list); err != nil {
		return nil, 0, fmt.Errorf("list member Pods: %w", err)
	}
	medium, _, _ := unstructured.NestedString(rc.Cluster.Object, "spec", "storage", "medium")
	if inMemory := medium != ""; inMemory {
		return nil, 0, nil
	}

	for i := range list.Items {
		pod := &list.Items[i]
		if !controlledByMember(pod) {
			continue
		}
		switch {
		case pods.Ended(pod):
			ended = append(ended, pod.Name)
		case recentlyRecreated(rc, pod):
			starting++
		}
	}
	return ended, starting, nil
}

func controlledByMember(object metav1.Object) bool {
	owner := metav1.GetControllerOf(object)
	return owner != nil && owner.Kind == "EtcdMember"
}

// recentlyRecreated reports whether a Pod was created after the restore began, has a node, and has not crashed.
func recentlyRecreated(rc *steps.Context, pod *corev1.Pod) bool {
	for _, container := range pod.Status.ContainerStatuses {
		if container.RestartCount > 0 {
			return false
		}
	}
	scheduled := pod.Spec.NodeName != ""
	return scheduled && pod.CreationTimestamp.After(rc.State.Job.StartedAt)
}
