package etcdoperator

import (
	"context"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
)

// crashLimit is the number of restarts after which a member is replaced.
const crashLimit = 5

// members reconciles the Pod and the claim of each EtcdMember.
type members struct{ *Operator }

func (r members) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	if r.Faults.in(req.Namespace).Frozen {
		return r.requeue(), nil
	}
	m := &etcdv1alpha2.EtcdMember{}
	if err := r.client.Get(ctx, req.NamespacedName, m); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !m.DeletionTimestamp.IsZero() {
		return r.remove(ctx, m)
	}
	if !controllerutil.ContainsFinalizer(m, etcdv1alpha2.MemberCleanupFinalizer) {
		before := m.DeepCopy()
		controllerutil.AddFinalizer(m, etcdv1alpha2.MemberCleanupFinalizer)
		return ctrl.Result{}, r.client.Patch(ctx, m, client.MergeFrom(before))
	}

	switch {
	case m.Spec.InitialCluster == "":
		return ctrl.Result{}, nil // setting it triggers a reconcile
	case m.Spec.Dormant:
		return ctrl.Result{}, r.pause(ctx, m)
	}
	return r.run(ctx, m)
}

// run creates a missing claim or Pod and updates the member's status.
func (r members) run(ctx context.Context, m *etcdv1alpha2.EtcdMember) (ctrl.Result, error) {
	before := m.DeepCopy()
	pod, err := r.pod(ctx, m)
	if err != nil {
		return ctrl.Result{}, err
	}
	if pod != nil && hasEnded(pod) && pod.DeletionTimestamp.IsZero() {
		return r.requeue(), r.deleteEndedPod(ctx, m, pod)
	}
	if m.Spec.Storage.Medium == etcdv1alpha2.StorageMediumMemory {
		hadPod := m.Status.PodUID != ""
		hasSamePod := pod != nil && string(pod.UID) == m.Status.PodUID
		if hadPod && !hasSamePod {
			return ctrl.Result{}, r.deleteMember(ctx, m) // its data was lost with the Pod
		}
	} else if err := r.createOwned(ctx, m, claim(m)); err != nil {
		return ctrl.Result{}, err
	} else {
		m.Status.PVCName = "data-" + m.Name
	}
	if pod == nil {
		if !r.secretsExist(ctx, m) {
			return r.requeue(), nil
		}
		pod = memberPod(m, r.formed(ctx, m))
		if err := controllerutil.SetControllerReference(m, pod, r.scheme); err != nil {
			return ctrl.Result{}, err
		}
		if err := r.client.Create(ctx, pod); err != nil {
			return r.requeue(), client.IgnoreAlreadyExists(err)
		}
	}
	if !pod.DeletionTimestamp.IsZero() {
		return r.requeue(), nil // the status is unchanged until the Pod is gone
	}
	if err := r.labelRole(ctx, m, pod); err != nil {
		return ctrl.Result{}, err
	}
	if replaced, err := r.replaceBroken(ctx, m, pod); replaced || err != nil {
		return r.requeue(), err
	}
	again := r.report(ctx, m, pod)
	if !equality.Semantic.DeepEqual(m.Status, before.Status) {
		if err := r.client.Status().Patch(ctx, m, client.MergeFrom(before)); client.IgnoreNotFound(err) != nil {
			return ctrl.Result{}, err
		}
	}
	if again {
		return r.requeue(), nil
	}
	return ctrl.Result{}, nil
}

// reasonPodReplacing is the reason of a member's Ready condition while its ended Pod is replaced.
const reasonPodReplacing = "PodReplacing"

func hasEnded(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// deleteEndedPod deletes a Pod that no kubelet would restart. It checks neither the quorum nor whether the Pod is all
// that keeps a deleted claim.
func (r members) deleteEndedPod(ctx context.Context, m *etcdv1alpha2.EtcdMember, pod *corev1.Pod) error {
	before := m.DeepCopy()
	meta.SetStatusCondition(&m.Status.Conditions, condition(m.Generation, etcdv1alpha2.ConditionReady, false,
		reasonPodReplacing, "the Pod has ended in phase "+string(pod.Status.Phase)))
	if err := r.client.Status().Patch(ctx, m, client.MergeFrom(before)); err != nil {
		return err
	}
	return client.IgnoreNotFound(r.client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}))
}

// pod returns the member's Pod. It returns an error while a Pod with that name has another owner.
func (r members) pod(ctx context.Context, m *etcdv1alpha2.EtcdMember) (*corev1.Pod, error) {
	pod := &corev1.Pod{}
	err := r.client.Get(ctx, client.ObjectKeyFromObject(m), pod)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err == nil && !metav1.IsControlledBy(pod, m) {
		err = fmt.Errorf("the Pod %s has another owner", pod.Name)
	}
	return pod, err
}

// formed reports whether the member's cluster has been discovered. From then on, an empty data directory means data
// loss.
func (r members) formed(ctx context.Context, m *etcdv1alpha2.EtcdMember) bool {
	cluster := &etcdv1alpha2.EtcdCluster{}
	err := r.client.Get(ctx, client.ObjectKey{Namespace: m.Namespace, Name: m.Spec.ClusterName}, cluster)
	return err == nil && cluster.Status.ClusterID != ""
}

func claim(m *etcdv1alpha2.EtcdMember) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		Namespace:   m.Namespace,
		Name:        "data-" + m.Name,
		Labels:      memberLabels(m.Spec.ClusterName, m.Name, m.Spec.AdditionalMetadata),
		Annotations: annotations(m.Spec.AdditionalMetadata),
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			StorageClassName: m.Spec.Storage.StorageClassName,
			Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: m.Spec.Storage.Size},
			},
		},
	}
}

// secretsExist reports whether the Secrets that the Pod mounts exist. The operator does not check their content.
func (r members) secretsExist(ctx context.Context, m *etcdv1alpha2.EtcdMember) bool {
	tls := tlsOf(m)
	for _, ref := range []*corev1.LocalObjectReference{tls.ClientServerSecretRef, tls.PeerSecretRef} {
		if ref == nil {
			continue
		}
		if r.client.Get(ctx, client.ObjectKey{Namespace: m.Namespace, Name: ref.Name}, &corev1.Secret{}) != nil {
			return false
		}
	}
	return true
}

func (r members) labelRole(ctx context.Context, m *etcdv1alpha2.EtcdMember, pod *corev1.Pod) error {
	if !m.Status.IsVoter || pod.Labels[etcdv1alpha2.LabelRole] == etcdv1alpha2.RoleVoter {
		return nil
	}
	before := pod.DeepCopy()
	pod.Labels[etcdv1alpha2.LabelRole] = etcdv1alpha2.RoleVoter
	return client.IgnoreNotFound(r.client.Patch(ctx, pod, client.MergeFrom(before)))
}

// replaceBroken deletes a member whose etcd has crashed too often, if readyMembers shows a quorum without it, however
// old that count is. Its Pod and claim are deleted with it, and the cluster then adds a new member.
func (r members) replaceBroken(ctx context.Context, m *etcdv1alpha2.EtcdMember, pod *corev1.Pod) (bool, error) {
	containers := pod.Status.ContainerStatuses
	reachedCrashLimit := len(containers) > 0 && containers[0].RestartCount >= crashLimit
	if node.PodReady(pod) || !reachedCrashLimit {
		return false, nil
	}
	cluster := &etcdv1alpha2.EtcdCluster{}
	err := r.client.Get(ctx, client.ObjectKey{Namespace: m.Namespace, Name: m.Spec.ClusterName}, cluster)
	if err != nil || cluster.Status.Observed == nil {
		return false, client.IgnoreNotFound(err)
	}
	others := cluster.Status.ReadyMembers
	if ready(m) {
		others--
	}
	if target := cluster.Status.Observed.Replicas; target == 0 || others <= target/2 {
		return false, nil
	}
	return true, r.deleteMember(ctx, m)
}

func (o *Operator) deleteMember(ctx context.Context, m *etcdv1alpha2.EtcdMember) error {
	if o.Faults.in(m.Namespace).AsServiceAccount {
		return client.IgnoreNotFound(o.serviceAccount.Delete(ctx, m))
	}
	return client.IgnoreNotFound(o.client.Delete(ctx, m))
}

// report derives the member's status from its Pod. It returns true if the member must be polled again.
func (r members) report(ctx context.Context, m *etcdv1alpha2.EtcdMember, pod *corev1.Pod) bool {
	s := &m.Status
	s.PodName = pod.Name
	s.PodUID = string(pod.UID)
	s.Replicas = 1
	s.Selector = etcdv1alpha2.LabelCluster + "=" + m.Spec.ClusterName + "," + etcdv1alpha2.LabelComponent + "=" + m.Name
	if !node.PodReady(pod) {
		notReady := condition(m.Generation, etcdv1alpha2.ConditionReady, false, etcdv1alpha2.ReasonPodNotReady,
			"pod phase: "+string(pod.Status.Phase))
		meta.SetStatusCondition(&s.Conditions, notReady)
		return false
	}

	known := r.queryMember(ctx, m)
	if m.Status.MemberID == "" {
		return true // a member is not Ready until the operator knows its ID
	}
	meta.SetStatusCondition(&s.Conditions, condition(m.Generation, etcdv1alpha2.ConditionReady, true,
		etcdv1alpha2.ReasonPodReady, "etcd member is ready"))
	if s.Version != "" && s.Version != m.Spec.Version {
		meta.SetStatusCondition(&s.Conditions, condition(m.Generation, etcdv1alpha2.ConditionVersionDrifted, true,
			etcdv1alpha2.ReasonVersionMismatch,
			fmt.Sprintf("running etcd version %q does not match intended spec.version %q", s.Version, m.Spec.Version)))
	} else {
		meta.RemoveStatusCondition(&s.Conditions, etcdv1alpha2.ConditionVersionDrifted)
	}
	return !known
}

// tooEarly delays Pod readiness to keep the order that slow probes give the real operator: the cluster is discovered
// before its seed is ready, and the last learner is promoted before it is ready. Readiness is not delayed while the
// operator is down. On an error it is delayed until the next probe.
func (o *Operator) tooEarly(namespace, pod string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	o.mu.Lock()
	down := o.cancel == nil
	cache := o.client
	o.mu.Unlock()
	if down {
		return false
	}
	wait, err := early(ctx, cache, namespace, pod, o.Faults.in(namespace).ReadyBeforePromotion)
	return wait || client.IgnoreNotFound(err) != nil
}

func early(ctx context.Context, reader client.Reader, namespace, pod string, readyBeforePromotion bool) (bool, error) {
	m := &etcdv1alpha2.EtcdMember{}
	c := &etcdv1alpha2.EtcdCluster{}
	if err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: pod}, m); err != nil {
		return false, err
	}
	if err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: m.Spec.ClusterName}, c); err != nil {
		return false, err
	}
	if m.Spec.Bootstrap {
		return c.Status.ClusterID == "" && !givenUp(c), nil
	}
	if m.Status.MemberID != "" || c.Status.Observed == nil || readyBeforePromotion {
		return false, nil
	}
	if m.Status.IsVoter {
		p := &corev1.Pod{}
		err := reader.Get(ctx, client.ObjectKeyFromObject(m), p)
		return err == nil && p.Labels[etcdv1alpha2.LabelRole] == "", err
	}

	list := &etcdv1alpha2.EtcdMemberList{}
	err := reader.List(ctx, list, client.InNamespace(namespace), client.MatchingLabels{
		etcdv1alpha2.LabelCluster: c.Name,
	})
	return err == nil && len(list.Items) == int(c.Status.Observed.Replicas), err
}

// givenUp reports whether the operator has stopped trying to discover the cluster.
func givenUp(c *etcdv1alpha2.EtcdCluster) bool {
	for _, cond := range c.Status.Conditions {
		switch cond.Reason {
		case etcdv1alpha2.ReasonBootstrapFailed, etcdv1alpha2.ReasonAuthRequiredNotConfigured:
			return true
		}
	}
	return false
}

// queryMember reads the ID and version from the member itself, and reports whether it responded.
func (r members) queryMember(ctx context.Context, m *etcdv1alpha2.EtcdMember) bool {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if r.client.Get(ctx, client.ObjectKey{Namespace: m.Namespace, Name: m.Spec.ClusterName}, cluster) != nil {
		return false
	}
	toDial := []etcdv1alpha2.EtcdMember{*m}
	if logsInAtAVoter := cluster.Status.AuthEnabled && !m.Status.IsVoter; logsInAtAVoter {
		all := &etcdv1alpha2.EtcdMemberList{}
		ofCluster := client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.Name}
		if r.client.List(ctx, all, client.InNamespace(m.Namespace), ofCluster) != nil {
			return false
		}
		toDial = all.Items
	}
	return r.withEtcd(ctx, cluster, toDial, func(ctx context.Context, etcd *clientv3.Client) error {
		status, err := etcd.Status(ctx, clientURL(m))
		if err != nil {
			return err
		}
		m.Status.MemberID = fmt.Sprintf("%016x", status.Header.MemberId)
		m.Status.Version = status.Version
		return nil
	}) == nil
}

// pause deletes the Pod and keeps everything else.
func (r members) pause(ctx context.Context, m *etcdv1alpha2.EtcdMember) error {
	pod, err := r.pod(ctx, m)
	if err != nil {
		return err
	}
	if pod != nil && pod.DeletionTimestamp.IsZero() {
		if err := r.client.Delete(ctx, pod); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	before := m.DeepCopy()
	m.Status.PodName = ""
	m.Status.PodUID = ""
	paused := condition(m.Generation, etcdv1alpha2.ConditionReady, false, etcdv1alpha2.ReasonPaused,
		"member is paused (spec.dormant=true); pod deleted, PVC preserved")
	meta.SetStatusCondition(&m.Status.Conditions, paused)
	return r.client.Status().Patch(ctx, m, client.MergeFrom(before))
}

// remove removes the member from etcd before removing its finalizer, unless the entire cluster is being deleted.
func (r members) remove(ctx context.Context, m *etcdv1alpha2.EtcdMember) (ctrl.Result, error) {
	if !controllerutil.ContainsFinalizer(m, etcdv1alpha2.MemberCleanupFinalizer) {
		return ctrl.Result{}, nil
	}
	cluster := &etcdv1alpha2.EtcdCluster{}
	err := r.client.Get(ctx, client.ObjectKey{Namespace: m.Namespace, Name: m.Spec.ClusterName}, cluster)
	if client.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, err
	}
	if err == nil && cluster.DeletionTimestamp.IsZero() && metav1.IsControlledBy(m, cluster) {
		if err := r.leave(ctx, cluster, m); err != nil {
			return r.requeue(), nil //nolint:nilerr // retried, as in the real operator; without quorum the member stays
		}
		// Do not wait for the garbage collector: etcd exits a second after its removal, which on a busy machine would
		// look like a crash.
		pod := &corev1.Pod{Namespace: m.Namespace, Name: m.Name}
		if err := r.client.Delete(ctx, pod); client.IgnoreNotFound(err) != nil {
			return ctrl.Result{}, err
		}
	}
	before := m.DeepCopy()
	controllerutil.RemoveFinalizer(m, etcdv1alpha2.MemberCleanupFinalizer)
	return ctrl.Result{}, client.IgnoreNotFound(r.client.Patch(ctx, m, client.MergeFrom(before)))
}

// quorumWithout is etcd's strict check of a removal: the voters that are up must still be a quorum of the rest. A
// member that is unready because of an alarm is up.
func (r members) quorumWithout(
	ctx context.Context, all []etcdv1alpha2.EtcdMember, leaving *etcdv1alpha2.EtcdMember,
) bool {
	voters := 0
	up := 0
	for i := range all {
		if all[i].Name == leaving.Name || !all[i].Status.IsVoter {
			continue
		}
		voters++
		if ready(&all[i]) || r.queryMember(ctx, all[i].DeepCopy()) {
			up++
		}
	}
	return !leaving.Status.IsVoter || voters == 0 || up > voters/2
}

func (r members) leave(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, m *etcdv1alpha2.EtcdMember) error {
	list := &etcdv1alpha2.EtcdMemberList{}
	if err := r.client.List(ctx, list, client.InNamespace(m.Namespace),
		client.MatchingLabels{etcdv1alpha2.LabelCluster: m.Spec.ClusterName}); err != nil {
		return err
	}
	stays := func(o etcdv1alpha2.EtcdMember) bool { return o.DeletionTimestamp.IsZero() }
	if !slices.ContainsFunc(list.Items, stays) {
		return nil // the operator takes each of them for the last member, and does not ask etcd
	}
	if !r.quorumWithout(ctx, list.Items, m) {
		return fmt.Errorf("etcd would refuse to remove %s: the remaining members have no quorum", m.Name)
	}

	var others []etcdv1alpha2.EtcdMember
	for _, o := range list.Items {
		if o.Name != m.Name && o.DeletionTimestamp.IsZero() && o.Status.PodName != "" {
			others = append(others, o)
		}
	}
	return r.withEtcd(ctx, cluster, others, func(ctx context.Context, etcd *clientv3.Client) error {
		known, err := etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		e := memberOf(known.Members, m)
		if e == nil {
			return nil
		}
		_, err = etcd.MemberRemove(ctx, e.ID)
		return err
	})
}
