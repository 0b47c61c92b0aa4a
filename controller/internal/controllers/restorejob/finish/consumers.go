package finish

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// recheckConsumers is the time between two looks at Pods in tenants' namespaces, which no watch covers.
const recheckConsumers = 2 * time.Second

func listConsumers(state.Observed) step.Decision {
	return step.Intend(ActionListConsumers, backupsv1alpha1.ReasonRestartingConsumers, "the cluster is whole; looking for the control planes that use it")
}

func noteConsumers(state.Observed) step.Decision {
	return step.Intend(ActionNoteConsumers, backupsv1alpha1.ReasonRestartingConsumers, "the cluster is whole; its control planes' API servers are being restarted")
}

func tellConsumers(state.Observed) step.Decision {
	return step.Do(ActionTellConsumers, backupsv1alpha1.ReasonRestartingConsumers, "the cluster is whole; bringing the report up to date")
}

func evict(s state.Observed) step.Decision {
	return step.Shown(step.Do(ActionEvict, backupsv1alpha1.ReasonRestartingConsumers, "the cluster is whole; evicting Pod %s", s.Consumers.Next))
}

func waitConsumers(s state.Observed) step.Decision {
	return step.Wait(recheckConsumers, backupsv1alpha1.ReasonRestartingConsumers, "the cluster is whole; %s", s.Consumers.Waiting)
}

// +kubebuilder:rbac:groups=apps,resources=deployments;replicasets,verbs=get
// +kubebuilder:rbac:groups="",resources=pods,verbs=list
// +kubebuilder:rbac:groups="",resources=pods/eviction,verbs=create

// The record has to fit a ConfigMap, even with names as long as names get.
const (
	maxConsumers = 400
	maxTroubles  = 100
)

// listConsumers records the Pods of all control planes on the restored etcd. Those that come later have never seen the former one.
func (w finishing) listConsumers(ctx context.Context) error {
	consumers := &kamaji.Consumers{StartedAt: metav1.NewTime(w.Seen.Now)}
	_, users, err := w.Planes().ControlPlanes(ctx, w.Job.Namespace, w.Checkpoint.Application)
	if err != nil {
		consumers.Trouble = append(consumers.Trouble, status.Brief(err.Error()))
	}
	for i := range users {
		pods, err := w.Planes().APIServers(ctx, users[i].Namespace, users[i].Name, users[i].UID)
		if err != nil && len(consumers.Trouble) < maxTroubles {
			consumers.Trouble = append(consumers.Trouble, status.Brief(fmt.Sprintf("%s/%s: %v", users[i].Namespace, users[i].Name, err)))
		}
		for j := range pods {
			if phase := pods[j].Status.Phase; phase == corev1.PodSucceeded || phase == corev1.PodFailed {
				continue // it has no cache to lose, and evicting it starts no replacement
			}
			if len(consumers.Pods) == maxConsumers {
				consumers.LeftOut++
				continue
			}
			consumers.Pods = append(consumers.Pods, kamaji.ConsumerPod{
				Namespace: pods[j].Namespace, ControlPlane: users[i].Name, Name: pods[j].Name, UID: pods[j].UID,
			})
		}
	}
	w.Checkpoint.Consumers = consumers
	return w.Records.Save(ctx, w.Checkpoint)
}

func (w finishing) noteConsumers(ctx context.Context) error {
	w.Checkpoint.Consumers = w.Consumers
	return w.Records.Save(ctx, w.Checkpoint)
}

// evict asks for the end of one Pod, of exactly that UID, so that a repeated request cannot hit its replacement. A PodDisruptionBudget that says no is asked
// again later. The success is not recorded here: the next look finds the Pod going or gone.
func (w finishing) evict(ctx context.Context) error {
	i := kamaji.NextConsumer(w.Checkpoint.Consumers)
	if i < 0 {
		return nil
	}
	p := &w.Checkpoint.Consumers.Pods[i]
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name}}
	uid := p.UID
	err := w.Client.SubResource("eviction").Create(ctx, pod, &policyv1.Eviction{
		ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name}, DeleteOptions: &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}},
	})
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	now := metav1.NewTime(w.Seen.Now)
	p.TriedAt, p.Message = &now, status.Brief(err.Error())
	if p.Since == nil {
		p.Since = &now
	}
	return w.Records.Save(ctx, w.Checkpoint)
}

// patchReport brings the consumers' part of the report up to date.
func (w finishing) patchReport(ctx context.Context) error {
	count := report.Count(w.Checkpoint.Consumers)
	err := step.ChangeReport(ctx, w.World, map[string]string{backupsv1alpha1.AnnotationConsumers: count.Mark()}, func(r *report.Report) { r.Consumers = &count })
	if err != nil || w.Checkpoint.Unreported == "" {
		return err
	}
	return w.Records.Save(ctx, w.Checkpoint)
}
