package backupjob

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// observeApplication reads the application and the EtcdCluster of the same name, and renders the destination.
func (r *Reconciler) observeApplication(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.ApplicationRef.Name}
	if !backupsv1alpha1.PossibleName(key.Name) {
		o.state.Application.Gone = true
		return nil
	}
	if err := r.observeCluster(ctx, key, o); err != nil {
		return err
	}

	application, err := r.getApplication(ctx, job, key, o)
	if err != nil {
		return err
	}
	if application == nil && o.cluster == nil {
		o.state.Application.Gone = true
		return nil
	}
	if application == nil {
		// Only the cluster exists, or the template needs only names. The template gets an application with just a name
		// and a namespace.
		application = backupstrategy.Application(job.Spec.ApplicationRef, job.Namespace, nil)
	}

	folder, err := backupstrategy.RenderIn(o.strategy, application, o.entry.Parameters, "")
	if err != nil {
		o.state.Destination = &observed.Problem{
			Reason:  fault.ReasonOf(err, backupsv1alpha1.ReasonTemplateInvalid),
			Message: err.Error(),
		}
		return nil
	}
	o.state.Transfer.Private = folder.Private
	o.destination, err = location.Resolver{Reader: r.Uncached}.FolderForWriting(ctx, job.Namespace, folder)
	return err
}

// getApplication returns the application object for the strategy's template, or nil if there is none. If the cluster
// exists and the template needs only names, it skips the read and returns nil too.
func (r *Reconciler) getApplication(
	ctx context.Context, job *backupsv1alpha1.BackupJob, key client.ObjectKey, o *observation,
) (map[string]any, error) {
	if o.cluster != nil && location.NeedsOnlyNames(o.strategy) {
		return nil, nil
	}
	applications := location.Applications{Cached: r.Client, Reader: r.Uncached, Apps: r.apps, Flux: r.flux}
	return applications.Get(ctx, job.Spec.ApplicationRef, key)
}

// observeCluster reads an EtcdCluster. If there is none, o.cluster stays nil.
func (r *Reconciler) observeCluster(ctx context.Context, key client.ObjectKey, o *observation) error {
	rawCluster, err := lineage.RunningCluster(ctx, r.Client, key.Namespace, key.Name)
	if err != nil {
		return err
	}
	if rawCluster == nil {
		return nil
	}
	cluster, err := etcdv1alpha2.ClusterOf(rawCluster)
	if err != nil {
		return err
	}

	o.rawCluster = rawCluster
	o.cluster = cluster
	o.state.Cluster = clusterFacts(cluster)
	return nil
}

// outageReasons are the operator's reasons for an outage. Its other reasons for an unavailable cluster, such as Paused
// or a pending seed member, are temporary.
var outageReasons = map[string]bool{
	etcdv1alpha2.ReasonQuorumLost:         true,
	etcdv1alpha2.ReasonClusterUnreachable: true,
	etcdv1alpha2.ReasonBootstrapFailed:    true,
}

func clusterFacts(cluster *etcdv1alpha2.EtcdCluster) ClusterFacts {
	facts := ClusterFacts{
		Found:     true,
		Deleting:  !cluster.DeletionTimestamp.IsZero(),
		Replicas:  ptr.Deref(cluster.Spec.Replicas, etcdv1alpha2.DefaultReplicas),
		SpecOwner: cozystack.SpecOwnerOf(cluster),
	}
	available := meta.FindStatusCondition(cluster.Status.Conditions, etcdv1alpha2.ConditionAvailable)
	unavailable := available != nil && available.Status == metav1.ConditionFalse
	if unavailable && outageReasons[available.Reason] {
		facts.Lost = available.Reason
		facts.LostSince = available.LastTransitionTime.Time
	}
	return facts
}

// observeMembers counts the ready voters among the members that the current cluster owns. If they do not form a quorum,
// it also looks for the cause.
func (r *Reconciler) observeMembers(ctx context.Context, o *observation) error {
	owned, err := members.Of(ctx, r.Client, o.cluster)
	if err != nil {
		return err
	}

	states := make([]quorum.Member, 0, len(owned))
	for i := range owned {
		states = append(states, members.Reported(&owned[i]).Vote())
	}
	o.members = owned
	o.state.Cluster.Quorum = quorum.Count(states)

	if o.state.lacksQuorum() {
		return r.observeOutage(ctx, o)
	}
	return nil
}

// observeOutage finds out why a cluster has no quorum: it reads etcd's alarms, and counts the Pods that have ended.
func (r *Reconciler) observeOutage(ctx context.Context, o *observation) error {
	facts := &o.state.Cluster
	alarms := r.snapshotManager(o).Alarms(ctx, o.cluster, o.members)
	facts.Full = alarms.NoSpace
	facts.Corrupt = alarms.Corrupt
	facts.CorruptMember = alarms.CorruptMember

	var list corev1.PodList
	ofCluster := client.MatchingLabels{etcdv1alpha2.LabelCluster: o.cluster.Name}
	if err := r.Uncached.List(ctx, &list, client.InNamespace(o.cluster.Namespace), ofCluster); err != nil {
		return fmt.Errorf("list the Pods of EtcdCluster %q: %w", o.cluster.Name, err)
	}
	for i := range list.Items {
		pod := &list.Items[i]
		isMember := slices.ContainsFunc(o.members, func(m etcdv1alpha2.EtcdMember) bool { return m.Name == pod.Name })
		if isMember && pods.Ended(pod) {
			facts.EndedPods++
		}
	}
	return nil
}
