package contract

import (
	"context"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func changeFacts() []Fact {
	return []Fact{
		{
			"edit-skips-running-members",
			"An edit of any field but replicas is recorded and reported as Reconciled, but changes neither running members nor their PVCs. " +
				"Only later members get it.",
			editSkipsRunningMembers,
		},
		{
			"scale-down-takes-newest",
			"Scaling down removes the newest member.",
			scaleDownTakesNewest,
		},
		{
			"pod-alone-keeps-template",
			"Deleting only the Pod recreates it from the old template. Only --initial-cluster-state changes to existing, " +
				"because a seed may bootstrap a cluster only once.",
			podAloneKeepsTemplate,
		},
		{
			"member-roll",
			"Patching the member and deleting its Pod recreates the Pod from the member's spec, with the same PVC and member ID.",
			memberRoll,
		},
		{
			"deadline-waits-for-edit",
			"After bootstrap, a missed deadline is reported as DeadlineExceeded, and a spec edit starts another attempt.",
			deadlineWaitsForEdit,
		},
		{
			"scale-to-zero-keeps-volume",
			"Scaling to zero deletes the Pod but keeps the PVC and the member. Scaling up resumes with the same cluster and member ID.",
			scaleToZeroKeepsVolume,
		},
		{
			"delete-cascades",
			"Deleting the EtcdCluster deletes its members, Pods, PVCs, Services and PodDisruptionBudget.",
			deleteCascades,
		},
	}
}

func quantity(s string) *resource.Quantity { return new(resource.MustParse(s)) }

// tune sets an etcd option and a resource request to n, which identifies the edit that a Pod was created from.
func tune(o *etcdv1alpha2.EtcdOptions, r *corev1.ResourceRequirements, n int64) {
	o.SnapshotCount = new(n)
	r.Requests = corev1.ResourceList{corev1.ResourceMemory: *resource.NewQuantity(n, resource.DecimalSI)}
}

func checkTuned(p *corev1.Pod, n int64) error {
	c := p.Spec.Containers[0]
	if !slices.Contains(c.Command, fmt.Sprintf("--snapshot-count=%d", n)) || c.Resources.Requests.Memory().Value() != n {
		return fmt.Errorf("the Pod %s was not created from edit %d: %v, requests %v", p.Name, n, c.Command, c.Resources.Requests)
	}
	return nil
}

// edit changes a cluster and waits until the operator reports the new spec as reconciled.
func (l *fixture) edit(ctx context.Context, c *etcdv1alpha2.EtcdCluster, n int64) error {
	old := c.DeepCopy()
	tune(c.Spec.Options, &c.Spec.Resources, n)
	c.Spec.Storage.Size.Add(*quantity("1Gi"))
	if err := errors.Join(l.Client.Patch(ctx, c, client.MergeFrom(old)), l.waitHealthy(ctx, c)); err != nil {
		return err
	}
	if got := c.Status.Observed; *got.Options.SnapshotCount != n || got.Storage.Size.Cmp(c.Spec.Storage.Size) != 0 {
		return fmt.Errorf("status.observed is %s", describe(*got))
	}
	return nil
}

// setPodFields sets the remaining fields that affect a member's Pod, to values that are harmless on any node.
func (l *fixture) setPodFields(s *etcdv1alpha2.EtcdClusterSpec) {
	anywhere := corev1.NodeSelectorTerm{
		MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpExists}},
	}
	s.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{{Weight: 1, Preference: anywhere}},
	}}
	s.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
		MaxSkew: 5, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.ScheduleAnyway,
		LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{etcdv1alpha2.LabelCluster: clusterName}},
	}}
	if l.HasTolerations {
		s.Tolerations = []corev1.Toleration{{Key: "contract", Operator: corev1.TolerationOpExists}}
	}
	s.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "unused"}}
	s.AdditionalMetadata.Labels["edited"] = "yes"
}

func checkPodFields(p *corev1.Pod, s *etcdv1alpha2.EtcdClusterSpec) error {
	// The API server adds tolerations of its own.
	isMissing := func(t corev1.Toleration) bool { return !slices.Contains(p.Spec.Tolerations, t) }
	if slices.ContainsFunc(s.Tolerations, isMissing) || !equality.Semantic.DeepEqual(p.Spec.Affinity, s.Affinity) ||
		!equality.Semantic.DeepEqual(p.Spec.TopologySpreadConstraints, s.TopologySpreadConstraints) ||
		!slices.Equal(p.Spec.ImagePullSecrets, s.ImagePullSecrets) || p.Labels["edited"] != "yes" {
		return fmt.Errorf("the Pod %s has labels %v and the spec %s", p.Name, p.Labels, describe(p.Spec))
	}
	return nil
}

func editSkipsRunningMembers(ctx context.Context, l *fixture) error {
	c, err := l.ensureCluster(ctx, 1)
	if err != nil {
		return err
	}
	pod, claim, err := l.onlyPod(ctx)
	if err != nil {
		return err
	}
	old := c.DeepCopy()
	l.setPodFields(&c.Spec)
	c.Spec.Version = "3.6.999"
	if err := errors.Join(l.Client.Patch(ctx, c, client.MergeFrom(old)), l.edit(ctx, c, 12345)); err != nil {
		return err
	}
	err = l.consistently(ctx, "the old Pod with its PVC", func() error {
		p, now, err := l.onlyPod(ctx)
		if err != nil {
			return err
		}
		if p.UID != pod.UID || p.Labels["edited"] != "" || !equality.Semantic.DeepEqual(now.Spec, claim.Spec) {
			return fmt.Errorf("Pod %s for %s with labels %v, PVC %s for %s", p.UID, pod.UID, p.Labels, describe(now.Spec), describe(claim.Spec))
		}
		return nil
	})
	if err != nil {
		return err
	}
	old = c.DeepCopy()
	c.Spec.Version = l.Version
	c.Spec.Replicas = ptr.To[int32](2)
	if err := errors.Join(l.Client.Patch(ctx, c, client.MergeFrom(old)), l.waitHealthy(ctx, c)); err != nil {
		return err
	}
	pods, err := l.memberPods(ctx)
	for i := range pods {
		if pods[i].Name != pod.Name {
			return errors.Join(checkTuned(&pods[i], 12345), checkPodFields(&pods[i], &c.Spec))
		}
	}
	return errors.Join(errors.New("no later Pod"), err)
}

// onlyPod returns the Pod and PVC of a single-member cluster.
func (l *fixture) onlyPod(ctx context.Context) (*corev1.Pod, *corev1.PersistentVolumeClaim, error) {
	pods, err := l.memberPods(ctx)
	if err != nil {
		return nil, nil, err
	}
	if len(pods) != 1 {
		return nil, nil, fmt.Errorf("%d member Pods", len(pods))
	}
	claim := &corev1.PersistentVolumeClaim{}
	return &pods[0], claim, l.Client.Get(ctx, client.ObjectKey{Namespace: l.ns, Name: "data-" + pods[0].Name}, claim)
}

// recreatePod deletes a member's Pod and waits until its replacement is ready.
func (l *fixture) recreatePod(ctx context.Context, name string) error {
	pod := &corev1.Pod{}
	key := client.ObjectKey{Namespace: l.ns, Name: name}
	if err := l.Client.Get(ctx, key, pod); err != nil {
		return err
	}
	uid := pod.UID
	if err := l.Client.Delete(ctx, pod); err != nil {
		return err
	}
	return l.until(ctx, "the recreated Pod", func() error {
		if err := l.Client.Get(ctx, key, pod); err != nil {
			return err
		}
		if pod.UID == uid {
			return errors.New("the old Pod is still there")
		}
		m := &etcdv1alpha2.EtcdMember{}
		if err := l.Client.Get(ctx, key, m); err != nil {
			return err
		}
		if m.Status.PodUID != string(pod.UID) || !memberReady(m) {
			return fmt.Errorf("member status %s", describe(m.Status.Conditions))
		}
		return nil
	})
}

func podAloneKeepsTemplate(ctx context.Context, l *fixture) error {
	c, err := l.ensureCluster(ctx, 1)
	if err != nil {
		return err
	}
	old, _, err := l.onlyPod(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(l.edit(ctx, c, 23456), l.recreatePod(ctx, old.Name)); err != nil {
		return err
	}
	pod, _, err := l.onlyPod(ctx)
	if err != nil {
		return err
	}
	was := old.Spec.Containers[0]
	is := pod.Spec.Containers[0]
	if i := slices.Index(was.Command, "--initial-cluster-state=new"); i >= 0 {
		was.Command[i] = "--initial-cluster-state=existing"
	}
	if !slices.Equal(was.Command, is.Command) || !equality.Semantic.DeepEqual(was.Resources, is.Resources) {
		return fmt.Errorf("the Pod runs %v with %s, not %v with %s", is.Command, describe(is.Resources), was.Command, describe(was.Resources))
	}
	return nil
}

func memberRoll(ctx context.Context, l *fixture) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	m, err := l.onlyMember(ctx)
	if err != nil {
		return err
	}
	_, claim, err := l.onlyPod(ctx)
	if err := errors.Join(err, l.put(ctx, "a", "1")); err != nil {
		return err
	}
	id := m.Status.MemberID
	old := m.DeepCopy()
	tune(m.Spec.Options, &m.Spec.Resources, 34567)
	if err := errors.Join(l.Client.Patch(ctx, m, client.MergeFrom(old)), l.recreatePod(ctx, m.Name)); err != nil {
		return err
	}
	if m, err = l.onlyMember(ctx); err != nil {
		return err
	}
	pod, now, err := l.onlyPod(ctx)
	if err != nil {
		return err
	}
	if m.Status.MemberID != id || now.UID != claim.UID {
		return fmt.Errorf("member ID %s for %s, PVC %s for %s", m.Status.MemberID, id, now.UID, claim.UID)
	}
	err = l.retryCall(ctx, l.serviceHost(), func(ctx context.Context, c *clientv3.Client) error {
		got, err := c.Get(ctx, "a")
		if err == nil && len(got.Kvs) != 1 {
			err = errors.New("the key is gone")
		}
		return err
	})
	return errors.Join(err, checkTuned(pod, 34567))
}
