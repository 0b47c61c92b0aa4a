package statemetrics

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/metadata/metadatainformer"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

var scaledToZero = newDesc("control_plane_scaled_to_zero",
	"A TenantControlPlane that a RestoreJob or an EtcdOpsRequest has scaled to zero and not back up. Always 1.",
	"namespace", "control_plane", "state")

// States of a control plane that is scaled to zero.
const (
	inProgress   = "InProgress"   // its job is still running
	halfRestored = "HalfRestored" // its job ended before it had written all keys
	abandoned    = "Abandoned"    // its job ended or was deleted
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=list;watch

// watchControlPlanes starts an informer, and waits until it has synced or failed. The informer is not part of the
// manager's cache, because a failing watch there makes the process unready. Only one metric depends on this watch. With
// permission to list but not to watch, the informer polls.
func (c *Collector) watchControlPlanes(ctx context.Context) error {
	if c.Kamaji == nil {
		return nil
	}
	resource := kamajiv1alpha1.GroupVersion.WithResource("tenantcontrolplanes")
	const noResync = 0
	informer := metadatainformer.
		NewFilteredMetadataInformer(c.Kamaji, resource, metav1.NamespaceAll, noResync, nil, nil).
		Informer()

	starting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	var lastLogged string
	onError := func(ctx context.Context, _ *toolscache.Reflector, err error) {
		stopWaiting()
		if err.Error() == lastLogged {
			return
		}
		lastLogged = err.Error()
		log.FromContext(ctx).Info(
			"cannot watch TenantControlPlanes: the metric of those that are scaled to zero may be missing or late",
			"cause", lastLogged)
	}
	err := errors.Join(
		informer.SetTransform(cache.TransformStripManagedFields()),
		informer.SetWatchErrorHandlerWithContext(onError),
	)
	if err != nil {
		return fmt.Errorf("watch TenantControlPlanes: %w", err)
	}

	c.controlPlanes = informer.GetStore()
	go informer.RunWithContext(ctx)
	toolscache.WaitForCacheSync(starting.Done(), informer.HasSynced)
	return nil
}

func (o *objects) collectControlPlanes(emit emitFunc) {
	running := o.runningJobs()
	for _, item := range o.controlPlanes {
		p := item.(*metav1.PartialObjectMetadata)
		// The annotation has the UID of the RestoreJob or EtcdOpsRequest that has scaled the control plane to zero.
		stoppedBy := types.UID(p.Annotations[backupsv1alpha1.AnnotationAsleepFor])
		if stoppedBy == "" {
			continue
		}
		_, unfinished := p.Annotations[backupsv1alpha1.AnnotationHalfRestored]
		switch {
		case running.Has(stoppedBy):
			emit(scaledToZero, 1, p.Namespace, p.Name, inProgress)
		case unfinished:
			emit(scaledToZero, 1, p.Namespace, p.Name, halfRestored)
		default:
			emit(scaledToZero, 1, p.Namespace, p.Name, abandoned)
		}
	}
}

// runningJobs returns the UIDs of the RestoreJobs and EtcdOpsRequests that have not ended.
func (o *objects) runningJobs() sets.Set[types.UID] {
	running := sets.New[types.UID]()
	for i := range o.restores.Items {
		if job := &o.restores.Items[i]; !job.Status.Phase.Terminal() {
			running.Insert(job.UID)
		}
	}
	for i := range o.requests.Items {
		if r := &o.requests.Items[i]; !r.Status.Phase.Terminal() {
			running.Insert(r.UID)
		}
	}
	return running
}
