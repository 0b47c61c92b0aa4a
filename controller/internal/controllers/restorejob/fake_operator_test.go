package restorejob

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// allMembers lets as many members come up as the cluster asks for.
const allMembers = -1

// fakeOperator creates the objects that the real operator would, one stage per step. It runs no etcd: the fixture
// answers for the members.
type fakeOperator struct {
	// helmWaits means that a Helm action is running, so that helm-controller observes no suspension.
	helmWaits bool

	f *fixture
	// members is how many members come up, or allMembers.
	members int
	// bootstrapFails makes the operator give up on the seed.
	bootstrapFails bool
	// seedFails, if set, decides bootstrapFails at each step.
	seedFails func() bool
	// off disables everything except snapshots.
	off bool
	// snapshot, if set, returns the phase of a safety snapshot instead of Complete; empty leaves it running.
	snapshot func() etcdv1alpha2.EtcdSnapshotPhase
}

// snapshots finishes the snapshots that are in progress.
func (o *fakeOperator) snapshots() {
	list := &etcdv1alpha2.EtcdSnapshotList{}
	require.NoError(o.f.t, o.f.admin.List(o.f.t.Context(), list, client.InNamespace(o.f.ns)))
	for i := range list.Items {
		s := &list.Items[i]
		if s.Status.Phase == etcdv1alpha2.SnapshotComplete || s.Status.Phase == etcdv1alpha2.SnapshotFailed {
			continue
		}
		s.Status.Phase = etcdv1alpha2.SnapshotComplete
		if o.snapshot != nil {
			s.Status.Phase = o.snapshot()
		}
		s3 := s.Spec.Destination.S3
		if s.Status.Phase == etcdv1alpha2.SnapshotComplete {
			o.f.uploaded.Store(s3.Key+s.Name+".db", true)
		}
		s.Status.Artifact = &etcdv1alpha2.SnapshotArtifact{
			URI:       "s3://" + s3.Bucket + "/" + s3.Key + s.Name + ".db",
			SizeBytes: 20512,
			Checksum:  "sha256:" + strings.Repeat("5a", 32),
		}
		s.Status.Conditions = []metav1.Condition{
			{
				Type:               "Ready",
				Status:             metav1.ConditionTrue,
				Reason:             "SnapshotStored",
				Message:            "operator message",
				LastTransitionTime: metav1.Now(),
			},
		}
		o.update(s)
	}
}

// up brings the cluster up at once.
func (o *fakeOperator) up() {
	o.flux()
	cluster := o.f.cluster()
	o.services(cluster)
	o.grow(cluster, o.idOf(cluster))
}

func (o *fakeOperator) step() {
	o.flux()
	o.snapshots()
	cluster := o.f.cluster()
	if o.off || cluster == nil || cluster.GetDeletionTimestamp() != nil {
		return
	}
	if o.seedFails != nil {
		o.bootstrapFails = o.seedFails()
	}

	id, _, _ := unstructured.NestedString(cluster.Object, "status", "clusterID")
	switch have := o.memberCount(cluster); {
	case o.bootstrapFails:
		o.member(cluster, 0)
		o.status(cluster, "", 0, "Available", "False", etcdv1alpha2.ReasonBootstrapFailed)
	case have == 0, id == "" && !o.get(o.name(cluster, 0), &corev1.Pod{}): // the Pod may have been rejected
		o.services(cluster)
		o.member(cluster, 0)
		o.status(cluster, "", 0, "Progressing", "True", etcdv1alpha2.ReasonWaitingForSeed)
	case id == "":
		o.status(cluster, o.idOf(cluster), 0, "Progressing", "True", etcdv1alpha2.ReasonWaitingForSeed)
	default:
		o.grow(cluster, id)
	}
}

// grow adds the members, and reports them as ready.
func (o *fakeOperator) grow(cluster *unstructured.Unstructured, id string) {
	wanted, _ := clusterspec.NestedInt(cluster.Object, "spec", "replicas")
	target := wanted
	if o.members >= 0 {
		target = min(target, int64(o.members))
	}
	for i := range target {
		o.member(cluster, i)
		o.ready(cluster, i)
	}
	if target == wanted {
		o.status(cluster, id, wanted, "Progressing", "False", etcdv1alpha2.ReasonReconciled)
	}
}

// flux simulates helm-controller for a suspended release: it only updates the observed generation.
func (o *fakeOperator) flux() {
	hr := o.f.helmRelease()
	if hr == nil || o.helmWaits {
		return
	}
	if suspended, _, _ := unstructured.NestedBool(hr.Object, "spec", "suspend"); !suspended {
		return
	}
	if seen, _ := clusterspec.NestedInt(hr.Object, "status", "observedGeneration"); seen < hr.GetGeneration() {
		status := fmt.Sprintf(`{"status":{"observedGeneration":%d}}`, hr.GetGeneration())
		require.NoError(o.f.t, client.IgnoreNotFound(o.f.admin.Status().Patch(o.f.t.Context(), hr,
			client.RawPatch(types.MergePatchType, []byte(status)))))
	}
}

func (o *fakeOperator) idOf(cluster *unstructured.Unstructured) string {
	return strings.TrimLeft(strings.ReplaceAll(string(cluster.GetUID()), "-", "")[:12], "0")
}

func (o *fakeOperator) memberCount(cluster *unstructured.Unstructured) int {
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(o.f.t, o.f.admin.List(o.f.t.Context(), list, client.InNamespace(o.f.ns)))
	n := 0
	for i := range list.Items {
		if c := metav1.GetControllerOf(&list.Items[i]); c != nil && c.UID == cluster.GetUID() {
			n++
		}
	}
	return n
}

func (o *fakeOperator) name(cluster *unstructured.Unstructured, i int64) string {
	return fmt.Sprintf("etcd-%s%d", string(cluster.GetUID())[:4], i)
}

func (o *fakeOperator) createOwned(obj client.Object, owner client.Object, name string) {
	obj.SetNamespace(o.f.ns)
	obj.SetName(name)
	obj.SetLabels(map[string]string{
		etcdv1alpha2.LabelCluster:   "etcd",
		etcdv1alpha2.LabelManagedBy: etcdv1alpha2.ManagedByOperator,
	})
	kind := "EtcdMember"
	version := etcdv1alpha2.GroupVersion
	if u, ok := owner.(*unstructured.Unstructured); ok {
		kind = u.GetKind()
	}
	obj.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(owner, version.WithKind(kind))})
	if err := o.f.admin.Create(o.f.t.Context(), obj); !apierrors.IsAlreadyExists(err) && !apierrors.IsForbidden(err) {
		require.NoError(o.f.t, err)
	}
}

func (o *fakeOperator) services(cluster *unstructured.Unstructured) {
	ports := []corev1.ServicePort{{Port: 2379, TargetPort: intstr.FromInt32(2379)}}
	o.createOwned(&corev1.Service{Spec: corev1.ServiceSpec{ClusterIP: "None", Ports: ports}}, cluster, "etcd")
	o.createOwned(&corev1.Service{Spec: corev1.ServiceSpec{Ports: ports}}, cluster, "etcd-client")
	o.createOwned(&policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: map[string]string{etcdv1alpha2.LabelRole: etcdv1alpha2.RoleVoter}},
	}}, cluster, "etcd")
}

func (o *fakeOperator) member(cluster *unstructured.Unstructured, i int64) {
	name := o.name(cluster, i)
	m := &etcdv1alpha2.EtcdMember{
		Spec: etcdv1alpha2.EtcdMemberSpec{
			ClusterName:    "etcd",
			ClusterToken:   "t",
			InitialCluster: "x",
			Version:        "3.6.11",
			Bootstrap:      i == 0,
		},
	}
	m.Spec.Storage.Size = resource.MustParse("1Gi")
	typed, err := etcdv1alpha2.ClusterOf(cluster)
	require.NoError(o.f.t, err)
	m.Spec.Options = typed.Spec.Options
	if !o.get(name, m) {
		if o.createOwned(m, cluster, name); m.UID == "" {
			return
		}
	} else if o.get(name, &corev1.Pod{}) {
		return
	}
	o.createOwned(&corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources: corev1.VolumeResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
		},
	}}, m, "data-"+name)
	o.createOwned(memberPod(o.f.t, cluster, i), m, name)
}

// memberPod returns a Pod with the cluster's resources. The first Pod of a restored cluster also has the operator's
// init container.
func memberPod(t *testing.T, cluster *unstructured.Unstructured, i int64) *corev1.Pod {
	typed, err := etcdv1alpha2.ClusterOf(cluster)
	require.NoError(t, err)
	pod := &corev1.Pod{
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "etcd", Image: "etcd", Resources: typed.Spec.Resources}},
		},
	}
	if typed.Spec.Bootstrap != nil && i == 0 {
		requests := amounts("cpu", "50m", "memory", "64Mi")
		pod.Spec.InitContainers = []corev1.Container{
			{Name: "restore", Image: "etcd", Resources: corev1.ResourceRequirements{Requests: requests}},
		}
	}
	return pod
}

// get reports whether the object exists, since it may have been deleted meanwhile.
func (o *fakeOperator) get(name string, obj client.Object) bool {
	err := o.f.admin.Get(o.f.t.Context(), client.ObjectKey{Namespace: o.f.ns, Name: name}, obj)
	require.NoError(o.f.t, client.IgnoreNotFound(err))
	return err == nil
}

func (o *fakeOperator) ready(cluster *unstructured.Unstructured, i int64) {
	m := &etcdv1alpha2.EtcdMember{}
	if !o.get(o.name(cluster, i), m) {
		return
	}
	if m.Status.IsVoter && meta.IsStatusConditionTrue(m.Status.Conditions, "Ready") {
		return // the real operator skips no-op updates
	}
	m.Status.IsVoter = true
	m.Status.MemberID = "1"
	m.Status.Conditions = []metav1.Condition{{
		Type:               "Ready",
		Status:             "True",
		Reason:             "PodReady",
		LastTransitionTime: metav1.Now(),
	}}
	o.update(m)
}

func (o *fakeOperator) status(cluster *unstructured.Unstructured, id string, ready int64, kind, status, reason string) {
	c := &etcdv1alpha2.EtcdCluster{}
	if !o.get(cluster.GetName(), c) {
		return
	}
	sameMembers := c.Status.ClusterID == id && c.Status.ReadyMembers == int32(ready)
	if sameMembers && len(c.Status.Conditions) == 1 {
		current := c.Status.Conditions[0]
		sameCondition := current.Type == kind && string(current.Status) == status && current.Reason == reason
		if sameCondition && current.ObservedGeneration == c.Generation {
			return // the real operator skips no-op updates
		}
	}
	c.Status.ClusterID = id
	c.Status.ReadyMembers = int32(ready)
	c.Status.Conditions = []metav1.Condition{
		{
			Type:               kind,
			Status:             metav1.ConditionStatus(status),
			Reason:             reason,
			Message:            "operator message",
			ObservedGeneration: c.Generation,
			LastTransitionTime: metav1.Now(),
		},
	}
	o.update(c)
}

// update leaves a conflict to the next step, as the real operator does.
func (o *fakeOperator) update(obj client.Object) {
	err := o.f.admin.Status().Update(o.f.t.Context(), obj, client.FieldOwner("etcd-operator"))
	if !apierrors.IsConflict(err) {
		require.NoError(o.f.t, client.IgnoreNotFound(err))
	}
}
