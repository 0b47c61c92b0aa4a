package kamaji

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// observePods reads the control plane's Deployment and Pods, and what would keep them from stopping.
func (s Scaler) observePods(ctx context.Context, p *ControlPlane) error {
	deployment := &appsv1.Deployment{}
	err := s.Reader.Get(ctx, client.ObjectKeyFromObject(p.object), deployment)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Deployment %s: %w", p.Observed.Name, err)
	}
	if metav1.IsControlledBy(deployment, p.object) {
		p.Observed.Deployed = int(ptr.Deref(deployment.Spec.Replicas, 1))
		p.Observed.ScaleDownPending = p.Observed.Deployed == 0 && mayStillCreatePods(deployment)
		p.template = &deployment.Spec.Template
		p.Observed.Failure = creationFailure(deployment)
	}
	p.Observed.Blocked = whyNotScalable(p)

	finder := Finder{Reader: s.Reader}
	servers, err := finder.APIServers(ctx, p.object.GetNamespace(), p.object.GetName(), p.object.GetUID())
	if err != nil {
		return err
	}
	for i := range servers {
		pod := &servers[i]
		if pods.Ended(pod) {
			continue // The Pod has terminated, and scaling down does not delete it.
		}

		p.Observed.Servers++
		p.pods = append(p.pods, pod)
		if deletedWhileStarting(pod) {
			p.Observed.DeletedWhileStarting = true
		}
		if pod.DeletionTimestamp.IsZero() && PodReady(pod) {
			p.Observed.Ready++
			p.Observed.Startup = max(p.Observed.Startup, startupTime(pod))
		} else if failure := pods.Diagnose(pod, time.Now()); failure != "" {
			p.Observed.Failure = "Pod " + pod.Name + ": " + failure
		}

		why, err := pods.StuckTerminating(ctx, s.Reader, pod, time.Now())
		if err != nil {
			return err
		}
		if why != "" {
			p.Observed.Blocked = fmt.Sprintf("API server Pod %s/%s cannot be stopped, because %s. "+
				"Bring the node back, or make sure that it is off and force-delete the Pod "+
				"(kubectl -n %[1]s delete pod %[2]s --force)", pod.Namespace, pod.Name, why)
		}
	}
	return nil
}

// mayStillCreatePods reports whether the ReplicaSets of a Deployment at zero may not have been scaled down yet. The
// absence of Pods does not show that, because this controller deletes them itself.
func mayStillCreatePods(deployment *appsv1.Deployment) bool {
	observed := deployment.Status.ObservedGeneration
	outdated := observed > 0 && observed < deployment.Generation
	// A ReplicaSet that failed to create a Pod counts none, while its next attempt may be waiting in a webhook.
	retrying := creationFailure(deployment) != ""
	return outdated || retrying || deployment.Status.Replicas > 0
}

// creationFailure returns why a Deployment's ReplicaSet cannot create a Pod, or "".
func creationFailure(deployment *appsv1.Deployment) string {
	for _, c := range deployment.Status.Conditions {
		if c.Type == appsv1.DeploymentReplicaFailure {
			return "Deployment " + deployment.Name + " gets no Pod: " + c.Message
		}
	}
	return ""
}

// startupTime returns how long a ready Pod took to become ready. It returns 0 if that is longer than PodRestartTimeout:
// the Pod was then probably ready earlier, and the condition shows only its last recovery.
func startupTime(pod *corev1.Pod) time.Duration {
	for _, c := range pod.Status.Conditions {
		if c.Type != corev1.PodReady || c.LastTransitionTime.IsZero() {
			continue
		}
		took := c.LastTransitionTime.Sub(pod.CreationTimestamp.Time)
		if took <= PodRestartTimeout {
			return max(took, time.Second)
		}
	}
	return 0
}

// whyNotScalable returns why a running Deployment must be left alone, or "".
func whyNotScalable(p *ControlPlane) string {
	switch {
	case p.Observed.Deployed == 0:
		return ""
	case p.object.GetDeletionTimestamp() != nil:
		return fmt.Sprintf("TenantControlPlane %s is being deleted. Wait until it is gone", p.Observed.Name)
	case p.Observed.Paused && !p.Observed.OwnPause:
		return fmt.Sprintf("TenantControlPlane %s has the annotation %s from another client, so it is not scaled. "+
			"Remove the annotation", p.Observed.Name, kamajiPaused)
	}
	return ""
}

// managerOf returns the field manager that owns a field of an object.
func managerOf(object metav1.Object, field fieldpath.Path) string {
	for _, entry := range object.GetManagedFields() {
		if entry.FieldsV1 == nil {
			continue
		}
		var fields fieldpath.Set
		if err := fields.FromJSON(entry.FieldsV1.GetRawReader()); err != nil {
			continue
		}
		if fields.Has(field) {
			return entry.Manager
		}
	}
	return "unknown"
}
