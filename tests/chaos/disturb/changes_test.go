package disturb

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// change is a request with what leads up to it.
type change struct {
	what    opsv1alpha1.Type
	variant string         // of a type that has another entry for the disturbances
	values  map[string]any // of the release, where they are not those of all
	// edit is a patch of the EtcdCluster's spec that the request brings, and revert one that takes the wish back.
	edit, revert string
	// prepare completes the request, and makes what it needs.
	prepare func(*run)
	// middle is a part of the name of the write that is the request's first deed. Without one, its deeds go to etcd, and its start is the middle.
	middle string
	// starts tells that members are started for it.
	starts bool
	// arrived looks from outside whether a request that says Successful was.
	arrived func(*run)
}

func (c change) name() string { return strings.TrimSpace(string(c.what) + " " + c.variant) }

// anew tells that the cluster is deleted and made again.
func (c change) anew() bool { return c.middle == restoreBegins }

const eviction, restoreBegins = "/eviction", "POST restorejobs"

var changes = []change{
	{what: opsv1alpha1.Restart, middle: eviction, starts: true, arrived: func(r *run) {
		for _, pod := range r.pods() {
			require.True(r, pod.CreationTimestamp.After(r.request.CreationTimestamp.Time), pod.Name)
		}
	}},
	roll(opsv1alpha1.VerticalScaling, `{"resources":{"limits":{"memory":"700Mi"}}}`, `{"resources":{"limits":{"memory":"512Mi"}}}`),
	roll(opsv1alpha1.Reconfigure, `{"options":{"autoCompactionRetention":"7m"}}`, `{"options":{"autoCompactionRetention":"5m"}}`),
	roll(opsv1alpha1.UpdateVersion, `{"version":"3.6.16"}`, `{"version":"3.6.11"}`),
	{what: opsv1alpha1.UpdateVersion, variant: "3.5 to 3.6", values: map[string]any{"version": "3.5.35"}, edit: `{"version":"3.6.11"}`, arrived: runAsTheSpecSays},
	scale("", 3, 5),
	scale("5 to 3", 5, 3),
	scale("1 to 3", 1, 3),
	{what: opsv1alpha1.VolumeExpansion, edit: `{"storage":{"size":"6Gi"}}`, middle: "PATCH persistentvolumeclaims", arrived: haveVolumes(firstClass, "6Gi")},
	{what: opsv1alpha1.MoveLeader, prepare: choose(false), arrived: func(r *run) {
		require.True(r, r.killed > 0 || r.second != nil || r.outside.look().leader == r.request.Spec.Member, "who leads")
	}},
	{what: opsv1alpha1.Defragment, prepare: leaveFreePages, arrived: func(r *run) {
		for name, status := range r.outside.look().up {
			require.Less(r, status.DbSize, int64(freed/2), name)
		}
	}},
	{what: opsv1alpha1.Compact, arrived: func(r *run) {
		_, err := r.etcd.Get(r.Context(), written, clientv3.WithRev(1))
		require.ErrorContains(r, err, "compacted")
	}},
	{what: opsv1alpha1.ReplaceMember, prepare: choose(true), middle: "DELETE etcdmembers", starts: true, arrived: func(r *run) {
		require.NotContains(r, r.outside.look().voters, r.request.Spec.Member)
	}},
	{what: opsv1alpha1.RotateAuth, values: map[string]any{"replicas": 1}, prepare: askForPassword, middle: "PATCH secrets", arrived: func(r *run) {
		password, err := r.tenant.RootPassword(r.Context())
		require.NoError(r, err)
		require.NotEqual(r, firstPassword, password)
	}},
	{what: opsv1alpha1.StorageMigration, middle: restoreBegins, arrived: haveVolumes(otherClass, "4Gi"), prepare: func(r *run) {
		confirm(r)
		r.request.Spec.StorageMigration = &opsv1alpha1.StorageMigrationSpec{StorageClassName: otherClass}
	}},
	{what: opsv1alpha1.ReconfigureTLS, middle: restoreBegins, prepare: anotherAuthority, arrived: func(r *run) {
		require.Equal(r, otherPeers, r.cluster().Spec.TLS.Peer.SecretRef.Name)
	}},
	{what: opsv1alpha1.RecoverFromQuorumLoss, middle: restoreBegins, prepare: loseTheQuorum, arrived: func(r *run) {
		require.NotContains(r, r.outside.look().voters, r.request.Spec.Member)
	}},
}

func roll(what opsv1alpha1.Type, edit, revert string) change {
	return change{what: what, edit: edit, revert: revert, middle: eviction, starts: true, arrived: runAsTheSpecSays}
}

func runAsTheSpecSays(r *run) {
	spec, now := r.cluster().Spec, r.outside.look()
	for _, pod := range r.pods() {
		c := pod.Spec.Containers[0]
		require.Equal(r, spec.Version, now.up[pod.Name].GetVersion())
		require.Equal(r, spec.Resources.Limits.Memory().String(), c.Resources.Limits.Memory().String())
		require.Contains(r, slices.Concat(c.Command, c.Args), "--auto-compaction-retention="+spec.Options.AutoCompactionRetention)
	}
}

func scale(variant string, from, to int) change {
	return change{
		what: opsv1alpha1.HorizontalScaling, variant: variant, values: map[string]any{"replicas": from}, revert: `{"replicas":3}`, middle: "PATCH etcdclusters", starts: true,
		prepare: func(r *run) {
			r.request.Spec.HorizontalScaling = &opsv1alpha1.HorizontalScalingSpec{Replicas: int32(to)}
		},
		arrived: func(r *run) { require.Len(r, r.outside.look().voters, to) },
	}
}

func haveVolumes(class, size string) func(*run) {
	return func(r *run) {
		for _, pod := range r.pods() {
			claim := &corev1.PersistentVolumeClaim{}
			require.NoError(r, platform.Client.Get(r.Context(), client.ObjectKey{Namespace: pod.Namespace, Name: "data-" + pod.Name}, claim))
			require.Equal(r, []string{class, size}, []string{*claim.Spec.StorageClassName, claim.Status.Capacity.Storage().String()})
		}
	}
}

// choose names the leader in the request, or a follower.
func choose(leader bool) func(*run) {
	return func(r *run) {
		now := r.awaitWhole()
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

func askForPassword(r *run) {
	r.writer.stop() // the etcd begins anew, empty
	require.NoError(r, r.tenant.AskForPassword(r.Context(), 3, firstPassword))
	require.NoError(r, r.tenant.GrantPassword(r.Context()))
	r.awaitWhole()
	r.writer = write(r.T, r.etcd)
}

// confirm says go to a request for which a control plane has to sleep, and makes one.
func confirm(r *run) {
	r.plane = stage.ControlPlane(r.T, r.tenant, "kube", "registry")
	r.request.Spec.BackupClassName, r.request.Spec.Confirm = "etcd-s3", r.tenant.Namespace+"/"+harness.ReleaseName
}

const otherPeers = "peer-other"

func anotherAuthority(r *run) {
	confirm(r)
	stage.Certificate(r.T, r.tenant, otherPeers, "etcd-peer", "etcd-issuer")
	tls := r.cluster().Spec.TLS
	tls.Peer.SecretRef.Name = otherPeers
	r.request.Spec.ReconfigureTLS = &opsv1alpha1.ReconfigureTLSSpec{TLS: *tls}
}

// loseTheQuorum ends two members for good, once the third has all that was acknowledged.
func loseTheQuorum(r *run) {
	r.writer.stop()
	require.Eventually(r, func() bool {
		revisions, err := r.tenant.Revisions(r.Context())
		return err == nil && len(slices.Compact(slices.Collect(maps.Values(revisions)))) == 1
	}, patience, 100*time.Millisecond)
	voters := r.awaitWhole().voters
	r.keepDown(func(member string) bool { return slices.Contains(voters[1:], member) })
	r.kill(voters[1])
	r.kill(voters[2])
	require.Eventually(r, func() bool { return r.outside.look().leader == "" && !slices.ContainsFunc(r.members(), ready) }, patience, 100*time.Millisecond)
	r.request.Spec.BackupClassName, r.request.Spec.Member = "etcd-s3", voters[0]
}

func ready(m etcdv1alpha2.EtcdMember) bool {
	return meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
}
