package why

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// These are the times after which a delay counts as a problem.
const (
	// maxStepTime is for a step of an operation, the start of a member, or a deletion.
	maxStepTime = time.Minute
	// maxPickUpTime is for the controller to write the first status of a new object.
	maxPickUpTime = 10 * time.Second
	// maxSnapshotPendingTime is for the operator to start a snapshot.
	maxSnapshotPendingTime = 30 * time.Second
)

// controllerName is the label app.kubernetes.io/name of the controller's Deployment and Pods.
const controllerName = "etcd-controller"

// checkController checks whether the controller works on an object. neverReconciled means that the object has no
// status. That counts as a problem once the object is older than maxPickUpTime. If the controller's Deployment is not
// available, checkController adds that Deployment as a cause.
func (w *walker) checkController(ctx context.Context, f *Finding, object client.Object, neverReconciled bool) {
	createdAt := object.GetCreationTimestamp().Time
	if neverReconciled && w.ageOf(createdAt) > maxPickUpTime {
		f.Problem = true
		f.Message = "no controller has picked it up in " + terminal.Age(w.Now, createdAt)
		f.addDetail(w.lastWarning(ctx, object))
		f.setFallback("The controller is not installed, is not ready, or lacks a permission. "+
			"An administrator can check it:", w.Hints.Plugin("check"))
	}

	if w.controllerChecked {
		return
	}
	w.controllerChecked = true

	deployments, _ := listMatching[*appsv1.Deployment](ctx, w, &appsv1.DeploymentList{}, nil,
		withLabel(metav1.NamespaceAll, etcdv1alpha2.LabelName, controllerName)...)
	anyAvailable := slices.ContainsFunc(deployments, func(deployment *appsv1.Deployment) bool {
		return deployment.Status.AvailableReplicas > 0
	})
	if len(deployments) > 0 && !anyAvailable {
		f.addCauses(w.explainUnavailableController(ctx, deployments[0]))
	}
}

func (w *walker) explainUnavailableController(ctx context.Context, deployment *appsv1.Deployment) *Finding {
	f := &Finding{
		Kind:    "Deployment",
		Name:    deployment.Namespace + "/" + deployment.Name,
		State:   "the controller is not available",
		Problem: true,
	}
	hints := w.Hints.In(deployment.Namespace)

	scaledToZero := deployment.Spec.Replicas != nil && *deployment.Spec.Replicas == 0
	if scaledToZero {
		f.advise("The controller is scaled to zero. Operations continue when it runs:",
			hints.Kubectl("scale", "deployment/"+deployment.Name, "--replicas=1"))
		return f
	}

	pods, _ := listMatching[*corev1.Pod](ctx, w, &corev1.PodList{}, nil,
		withLabel(deployment.Namespace, etcdv1alpha2.LabelName, controllerName)...)
	if pod := newestOf(pods); pod != nil {
		f.addCauses(w.explainPod(ctx, pod))
	}
	f.advise("Operations continue when the controller is ready. See "+manual.ControllerNotReady+", and run:",
		hints.Kubectl("describe", "deployment/"+deployment.Name))
	return f
}

// explainSnapshotOf explains the newest EtcdSnapshot of a job, or returns nil. The chain continues with the operator's
// Job for that snapshot, and the Job's Pod.
func (w *walker) explainSnapshotOf(ctx context.Context, owner client.Object) *Finding {
	isOwned := func(snapshot *etcdv1alpha2.EtcdSnapshot) bool { return metav1.IsControlledBy(snapshot, owner) }
	snapshots, _ := listMatching(ctx, w, &etcdv1alpha2.EtcdSnapshotList{}, isOwned)
	snapshot := newestOf(snapshots)
	if snapshot == nil {
		return nil
	}

	phase := snapshot.Status.Phase
	ready := kinds.Ready(snapshot.Status.Conditions)
	f := &Finding{
		Kind:    "EtcdSnapshot",
		Name:    snapshot.Name,
		State:   cmp.Or(string(phase), stateNoStatus),
		Reason:  ready.Reason,
		Message: ready.Message,
		Problem: phase == etcdv1alpha2.SnapshotFailed,
	}
	if destination := snapshot.Spec.Destination.S3; destination != nil {
		f.addDetail(fmt.Sprintf("destination: bucket %s at %s, with Secret %s",
			destination.Bucket, redact(destination.Endpoint), destination.CredentialsSecretRef.Name))
	}

	if phase == etcdv1alpha2.SnapshotComplete {
		return f
	}
	notStarted := phase == "" || phase == etcdv1alpha2.SnapshotPending
	if notStarted {
		if w.ageOf(snapshot.CreationTimestamp.Time) > maxSnapshotPendingTime {
			f.advise(checkOperator, w.Hints.Plugin("check"))
		}
		return f
	}
	f.addCauses(w.explainSnapshotJob(ctx, snapshot.Name+"-snapshot"))
	return f
}

// explainSnapshotJob explains the Job with which the operator takes a snapshot, or returns nil.
func (w *walker) explainSnapshotJob(ctx context.Context, name string) *Finding {
	job := &batchv1.Job{}
	if err := w.get(ctx, name, job); err != nil {
		return nil
	}

	f := &Finding{Kind: "Job", Name: name, State: "Running"}
	for _, condition := range job.Status.Conditions {
		if condition.Status == corev1.ConditionTrue {
			f.State = string(condition.Type)
			f.Reason = condition.Reason
			f.Message = condition.Message
			f.Problem = condition.Type == batchv1.JobFailed
		}
	}

	pods, err := listMatching[*corev1.Pod](ctx, w, &corev1.PodList{}, nil,
		withLabel(job.Namespace, batchv1.JobNameLabel, name)...)
	if pod := newestOf(pods); pod != nil {
		f.addCauses(w.explainPod(ctx, pod))
		return f
	}

	// If a Job cannot create its Pod, a Warning event says why. That event is the cause only if the list has shown that
	// there is no Pod, and the Job has not failed.
	warning := w.lastWarning(ctx, job)
	waitsForPod := err == nil && !f.Problem
	if waitsForPod && warning != "" {
		f.addDetail(warning)
		f.advise("The Job cannot create its Pod. "+
			"Change the ResourceQuota, LimitRange or policy that the event names. "+
			remedies.SnapshotPodNeedsLimitRange+".", "")
	}
	return f
}
