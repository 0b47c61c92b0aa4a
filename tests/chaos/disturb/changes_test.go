package disturb

import (
	"maps"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// change is a request with its setup and its checks.
type change struct {
	kind    opsv1alpha1.Type
	variant string         // distinguishes additional entries of a type; only the main entry is disturbed
	values  map[string]any // overrides of the release's default values
	// edit is a patch of the EtcdCluster's spec that the request rolls out, and revert is one that undoes it.
	edit, revert string
	// prepare completes the request and creates what it needs.
	prepare func(*run)
	// firstAction is a substring of the request's first write. If it is empty, the request only calls etcd, and its start counts instead.
	firstAction string
	// startsMembers is set if the request starts members.
	startsMembers bool
	// verify checks, independently of the controller, that a Successful request took effect.
	verify func(*run)
}

func (c change) name() string { return strings.TrimSpace(string(c.kind) + " " + c.variant) }

// recreates reports whether the cluster is deleted and created again.
func (c change) recreates() bool { return c.firstAction == createsRestoreJob }

const eviction, createsRestoreJob = "/eviction", "POST restorejobs"

var changes = []change{
	{kind: opsv1alpha1.Restart, firstAction: eviction, startsMembers: true, verify: func(r *run) {
		for _, pod := range r.pods() {
			require.True(r, pod.CreationTimestamp.After(r.request.CreationTimestamp.Time), pod.Name)
		}
	}},
	roll(opsv1alpha1.VerticalScaling, `{"resources":{"limits":{"memory":"700Mi"}}}`, `{"resources":{"limits":{"memory":"512Mi"}}}`),
	roll(opsv1alpha1.Reconfigure, `{"options":{"autoCompactionRetention":"7m"}}`, `{"options":{"autoCompactionRetention":"5m"}}`),
	roll(opsv1alpha1.UpdateVersion, `{"version":"3.6.18"}`, `{"version":"3.6.11"}`).from("3.6.11"),
	{
		kind: opsv1alpha1.UpdateVersion, variant: "3.5 to 3.6", values: map[string]any{"version": "3.5.37"}, edit: `{"version":"3.6.11"}`,
		verify: requirePodsMatchSpec,
	},
	scale("", 3, 5),
	scale("5 to 3", 5, 3),
	scale("1 to 3", 1, 3),
	{
		kind: opsv1alpha1.VolumeExpansion, edit: `{"storage":{"size":"6Gi"}}`, firstAction: "PATCH persistentvolumeclaims",
		verify: requireVolumes(firstClass, "6Gi"),
	},
	{kind: opsv1alpha1.MoveLeader, prepare: chooseMember(false), verify: func(r *run) {
		require.True(r, r.memberKills > 0 || r.second != nil || r.observer.probe().leader == r.request.Spec.Member,
			"the chosen member is not the leader")
	}},
	{kind: opsv1alpha1.Defragment, prepare: leaveFreePages, verify: func(r *run) {
		for name, status := range r.observer.probe().up {
			require.Less(r, status.DbSize, int64(freed/2), name)
		}
	}},
	{kind: opsv1alpha1.Compact, verify: func(r *run) {
		_, err := r.etcd.Get(r.Context(), keyPrefix, clientv3.WithRev(1))
		require.ErrorContains(r, err, "compacted")
	}},
	{kind: opsv1alpha1.ReplaceMember, prepare: chooseMember(true), firstAction: "DELETE etcdmembers", startsMembers: true,
		verify: func(r *run) {
			require.NotContains(r, r.observer.probe().voters, r.request.Spec.Member)
		}},
	{kind: opsv1alpha1.RotateAuth, values: map[string]any{"replicas": 1}, prepare: enableAuth, firstAction: "PATCH secrets",
		verify: func(r *run) {
			password, err := r.tenant.RootPassword(r.Context())
			require.NoError(r, err)
			require.NotEqual(r, firstPassword, password)
		}},
	{kind: opsv1alpha1.StorageMigration, firstAction: createsRestoreJob, verify: requireVolumes(otherClass, "4Gi"), prepare: func(r *run) {
		confirm(r)
		r.request.Spec.StorageMigration = &opsv1alpha1.StorageMigrationSpec{StorageClassName: otherClass}
	}},
	{kind: opsv1alpha1.ReconfigureTLS, firstAction: createsRestoreJob, prepare: changePeerCA, verify: func(r *run) {
		require.Equal(r, otherPeerSecret, r.cluster().Spec.TLS.Peer.SecretRef.Name)
	}},
	{kind: opsv1alpha1.RecoverFromQuorumLoss, firstAction: createsRestoreJob, prepare: loseQuorum, verify: func(r *run) {
		require.NotContains(r, r.observer.probe().voters, r.request.Spec.Member)
	}},
}

func roll(kind opsv1alpha1.Type, edit, revert string) change {
	return change{kind: kind, edit: edit, revert: revert, firstAction: eviction, startsMembers: true, verify: requirePodsMatchSpec}
}

// from returns the change for an etcd that is installed with a version.
func (c change) from(version string) change {
	c.values = map[string]any{"version": version}
	return c
}

func requirePodsMatchSpec(r *run) {
	spec := r.cluster().Spec
	now := r.observer.probe()
	for _, pod := range r.pods() {
		c := pod.Spec.Containers[0]
		require.Equal(r, spec.Version, now.up[pod.Name].GetVersion())
		require.Equal(r, spec.Resources.Limits.Memory().String(), c.Resources.Limits.Memory().String())
		require.Contains(r, slices.Concat(c.Command, c.Args), "--auto-compaction-retention="+spec.Options.AutoCompactionRetention)
	}
}

func scale(variant string, from, to int) change {
	return change{
		kind: opsv1alpha1.HorizontalScaling, variant: variant, values: map[string]any{"replicas": from}, revert: `{"replicas":3}`,
		firstAction: "PATCH etcdclusters", startsMembers: true,
		prepare: func(r *run) {
			r.request.Spec.HorizontalScaling = &opsv1alpha1.HorizontalScalingSpec{Replicas: int32(to)}
		},
		verify: func(r *run) { require.Len(r, r.observer.probe().voters, to) },
	}
}

func requireVolumes(class, size string) func(*run) {
	return func(r *run) {
		for _, pod := range r.pods() {
			claim := &corev1.PersistentVolumeClaim{}
			require.NoError(r, platform.Client.Get(r.Context(), client.ObjectKey{Namespace: pod.Namespace, Name: "data-" + pod.Name},
				claim))
			require.Equal(r, []string{class, size}, []string{*claim.Spec.StorageClassName, claim.Status.Capacity.Storage().String()})
		}
	}
}

// chooseMember sets the request's member to the leader or to a follower.
func chooseMember(leader bool) func(*run) {
	return func(r *run) {
		now := r.awaitHealthy()
		r.request.Spec.Member = now.voters[slices.IndexFunc(now.voters, func(name string) bool { return (name == now.leader) == leader })]
	}
}

const freed = 12 << 20

func leaveFreePages(r *run) {
	for range freed >> 20 {
		_, err := r.etcd.Put(r.Context(), "/large", strings.Repeat("x", 1<<20))
		require.NoError(r, err)
	}
	gone, err := r.etcd.Delete(r.Context(), "/large")
	require.NoError(r, err)
	_, err = r.etcd.Compact(r.Context(), gone.Header.Revision, clientv3.WithCompactPhysical())
	require.NoError(r, err)
}

const firstPassword = "the-first-secret"

func enableAuth(r *run) {
	r.writer.stop() // the cluster is recreated empty
	require.NoError(r, r.tenant.AskForPassword(r.Context(), 3, firstPassword))
	require.NoError(r, r.tenant.GrantPassword(r.Context()))
	r.awaitHealthy()
	r.writer = write(r.T, r.etcd)
}

// confirm creates a control plane, which the request has to scale to zero, and confirms the request.
func confirm(r *run) {
	r.controlPlane = stage.ControlPlane(r.T, r.tenant, "kube", "registry")
	r.request.Spec.BackupClassName = "etcd-s3"
	r.request.Spec.Confirm = r.tenant.Namespace + "/" + harness.ReleaseName
}

const otherPeerSecret = "peer-other"

func changePeerCA(r *run) {
	confirm(r)
	stage.Certificate(r.T, r.tenant, otherPeerSecret, "etcd-peer", "etcd-issuer")
	tls := r.cluster().Spec.TLS
	tls.Peer.SecretRef.Name = otherPeerSecret
	r.request.Spec.ReconfigureTLS = &opsv1alpha1.ReconfigureTLSSpec{TLS: *tls}
}

// loseQuorum stops two members permanently, once the third has every acknowledged write.
func loseQuorum(r *run) {
	r.writer.stop()
	require.Eventually(r, func() bool {
		revisions, err := r.tenant.Revisions(r.Context())
		return err == nil && len(slices.Compact(slices.Collect(maps.Values(revisions)))) == 1
	}, waitTimeout, harness.Poll)
	voters := r.awaitHealthy().voters
	// Until the controller runs, only the chart's policy keeps the operator from deleting the members.
	platform.Operator.Faults.Update(func(p *etcdoperator.Plan) { p.AsServiceAccount = true })
	r.keepDown(func(member string) bool { return slices.Contains(voters[1:], member) })
	r.kill(voters[1])
	r.kill(voters[2])
	require.Eventually(r, func() bool {
		return r.observer.probe().leader == "" && !slices.ContainsFunc(r.members(), ready)
	}, waitTimeout, harness.Poll)
	r.request.Spec.BackupClassName = "etcd-s3"
	r.request.Spec.Member = voters[0]
}

func ready(m etcdv1alpha2.EtcdMember) bool {
	return meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
}
