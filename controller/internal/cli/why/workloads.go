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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// How long a step may take before its delay counts as a problem.
const (
	slow        = time.Minute
	slowToStart = 10 * time.Second
)

// controllerName is the label app.kubernetes.io/name of the controller's Deployment and Pods.
const controllerName = "etcd-controller"

// controller explains the controller's Deployment if it is not available. If the object has no status, it also advises on that.
func (w *walker) controller(ctx context.Context, f *Finding, o client.Object, unseen bool) *Finding {
	ignored := unseen && w.Now.Sub(o.GetCreationTimestamp().Time) > slowToStart
	if ignored {
		f.Problem = true
		f.Message = "no controller has picked it up in " + terminal.Age(w.Now, o.GetCreationTimestamp().Time)
		f.detail(w.lastWarning(ctx, o))
		f.fallback = []hint.Step{{
			Text:    "The controller is not installed, is not ready, or lacks a permission. An administrator can check it:",
			Command: w.Hints.Plugin("check"),
		}}
	}
	if w.controllerChecked {
		return nil
	}
	w.controllerChecked = true
	deployments, _ := list[*appsv1.Deployment](ctx, w, &appsv1.DeploymentList{}, nil, labeled("", etcdv1alpha2.LabelName, controllerName)...)
	if len(deployments) == 0 || slices.ContainsFunc(deployments, func(d *appsv1.Deployment) bool { return d.Status.AvailableReplicas > 0 }) {
		return nil
	}
	return w.unavailableController(ctx, deployments[0])
}

func (w *walker) unavailableController(ctx context.Context, d *appsv1.Deployment) *Finding {
	f := &Finding{Kind: "Deployment", Name: d.Namespace + "/" + d.Name, State: "the controller is not available", Problem: true}
	hints := w.Hints.In(d.Namespace)
	if d.Spec.Replicas != nil && *d.Spec.Replicas == 0 {
		f.advise("The controller is scaled to zero. Operations continue when it runs:",
			hints.Kubectl("scale", "deployment/"+d.Name, "--replicas=1"))
		return f
	}
	pods, _ := list[*corev1.Pod](ctx, w, &corev1.PodList{}, nil, labeled(d.Namespace, etcdv1alpha2.LabelName, controllerName)...)
	if pod := newest(pods); pod != nil {
		f.because(w.pod(ctx, pod))
	}
	f.advise("Operations continue when the controller is ready. See \"The controller is not ready\" in docs/guides/troubleshooting.md:",
		hints.Kubectl("describe", "deployment/"+d.Name))
	return f
}

// snapshotOf explains the newest EtcdSnapshot of a job, through the operator's Job to its Pod.
func (w *walker) snapshotOf(ctx context.Context, owner client.Object) *Finding {
	snapshots, _ := list(ctx, w, &etcdv1alpha2.EtcdSnapshotList{}, func(s *etcdv1alpha2.EtcdSnapshot) bool {
		return metav1.IsControlledBy(s, owner)
	})
	s := newest(snapshots)
	if s == nil {
		return nil
	}
	ready := kinds.Ready(s.Status.Conditions)
	f := &Finding{
		Kind: "EtcdSnapshot", Name: s.Name, State: cmp.Or(string(s.Status.Phase), stateNew), Reason: ready.Reason, Message: ready.Message,
		Problem: s.Status.Phase == etcdv1alpha2.SnapshotFailed,
	}
	if to := s.Spec.Destination.S3; to != nil {
		f.detail(fmt.Sprintf("destination: bucket %s at %s, with Secret %s", to.Bucket, redact(to.Endpoint), to.CredentialsSecretRef.Name))
	}
	switch s.Status.Phase {
	case etcdv1alpha2.SnapshotComplete:
	case "", etcdv1alpha2.SnapshotPending:
		if w.Now.Sub(s.CreationTimestamp.Time) > slow/2 {
			f.advise(checkOperator, w.Hints.Plugin("check"))
		}
	default:
		f.because(w.snapshotJob(ctx, s.Name+"-snapshot"))
	}
	return f
}

func (w *walker) snapshotJob(ctx context.Context, name string) *Finding {
	job := &batchv1.Job{}
	if w.get(ctx, name, job) != nil {
		return nil
	}
	f := &Finding{Kind: "Job", Name: name, State: "Running"}
	for _, c := range job.Status.Conditions {
		if c.Status == corev1.ConditionTrue {
			f.State, f.Reason, f.Message, f.Problem = string(c.Type), c.Reason, c.Message, c.Type == batchv1.JobFailed
		}
	}
	pods, err := list[*corev1.Pod](ctx, w, &corev1.PodList{}, nil, labeled(job.Namespace, batchv1.JobNameLabel, name)...)
	if pod := newest(pods); pod != nil {
		f.because(w.pod(ctx, pod))
	} else if warning := w.lastWarning(ctx, job); err == nil && warning != "" && !f.Problem {
		f.detail(warning)
		f.advise("The Job cannot create its Pod. Change the ResourceQuota, LimitRange or policy that the event names.", "")
	}
	return f
}
