package backuprestore

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helmcontroller"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	fencePolicy   = "etcd-restore-fence.cozy-etcd.io"
	lockLease     = "etcd-lock.cozy-etcd.io"
	testFinalizer = "tests.cozy-etcd.io/hold"
)

func fenced(err error) bool {
	return err != nil && strings.Contains(err.Error(), "ValidatingAdmissionPolicy '"+fencePolicy+"'")
}

// backedUp returns a single-member tenant with Backup b1, and its cluster as created by the chart.
func backedUp(t *testing.T, namespace string) (*harness.Tenant, *etcdv1alpha2.EtcdCluster) {
	t.Helper()
	tenant := stage.Tenant(t, platform, namespace, time.Hour, harness.Quick(1))
	stage.Backup(t, tenant, "b1")
	old, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	return tenant, old
}

// creators tries to create an empty cluster in all three possible ways, and counts the outcomes.
type creators struct {
	tenant *harness.Tenant
	empty  *etcdv1alpha2.EtcdCluster

	mu                                sync.Mutex
	created                           int // empty clusters that were created
	whileGone, fluxWhileGone, rewrite int // refusals while no cluster existed, and edits that removed the suspension
	unexpected                        []string
}

func (i *creators) count(to *int) { i.mu.Lock(); *to++; i.mu.Unlock() }

// refused reports whether both a user and Flux were refused while no cluster existed.
func (i *creators) refused() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.whileGone > 0 && i.fluxWhileGone > 0
}

// createRepeatedly keeps trying to create an empty cluster as a user, without dry run.
func (i *creators) createRepeatedly(ctx context.Context) {
	for ctx.Err() == nil {
		_, missing := i.tenant.Cluster(ctx)
		err := i.tenant.Client.Create(ctx, i.empty.DeepCopy())
		switch {
		case err == nil:
			i.count(&i.created)
		case fenced(err) && apierrors.IsForbidden(err):
			if apierrors.IsNotFound(missing) {
				i.count(&i.whileGone)
			}
		case !apierrors.IsAlreadyExists(err) && ctx.Err() == nil:
			i.mu.Lock()
			i.unexpected = append(i.unexpected, err.Error())
			i.mu.Unlock()
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// edit rewrites the HelmRelease as Cozystack does when a tenant edits the application: the suspension, annotation and finalizer are lost,
// and Flux starts an upgrade. It then forces another upgrade.
func (i *creators) edit(ctx context.Context) {
	err := helmcontroller.EditApplication(ctx, i.tenant.Client, i.tenant.Namespace, harness.ReleaseName, helmcontroller.AppEdit{},
		func(map[string]any) {})
	if err == nil {
		i.count(&i.rewrite)
	}
	_, missing := i.tenant.Cluster(ctx)
	if err := platform.Flux.ForceReconcile(ctx, i.tenant.Namespace, harness.ReleaseName); fenced(err) && apierrors.IsNotFound(missing) {
		i.count(&i.fluxWhileGone)
	}
}

// During a restore, three actors try to create the EtcdCluster: Flux upgrading despite the suspension, a tenant's edit that removes the
// suspension, and a user. All are refused at every step, and the restore succeeds. A finalizer on a volume claim prolongs the time without
// a cluster.
func TestNoEmptyClusterIsCreatedDuringARestore(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant, old := backedUp(t, "fenced")
	c, err := tenant.DataStoreClient(ctx)
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.NoError(t, harness.Write(ctx, c, "/later", "bad", 5))
	claim := blockClaimDeletion(t, tenant)

	empty := &etcdv1alpha2.EtcdCluster{Spec: *old.Spec.DeepCopy()}
	empty.Namespace = old.Namespace
	empty.Name = old.Name
	empty.Labels = old.Labels
	empty.Annotations = old.Annotations
	in := &creators{tenant: tenant, empty: empty}
	creating, stop := context.WithCancel(ctx)
	var user sync.WaitGroup
	user.Go(func() { in.createRepeatedly(creating) })
	defer user.Wait()
	defer stop()

	_, err = tenant.Restore(ctx, "r1", "b1", nil)
	require.NoError(t, err)
	awaitCondition(t, tenant, "r1", backupsv1alpha1.ConditionDeleted, backupsv1alpha1.ReasonWaitingForDeletion)
	require.Eventually(t, func() bool { _, err := tenant.Cluster(ctx); return apierrors.IsNotFound(err) }, time.Minute, harness.Poll)
	for range 5 {
		in.edit(ctx)
	}
	require.Eventually(t, in.refused, time.Minute, harness.Poll, "both were refused while no cluster existed")
	unblockClaimDeletion(t, claim)
	require.Eventually(t, func() bool {
		in.edit(ctx)
		now, err := tenant.Cluster(ctx)
		return err == nil && now.UID != old.UID && now.Status.ClusterID != ""
	}, time.Minute, 50*time.Millisecond)
	_, err = tenant.AwaitRestore(ctx, "r1", 2*time.Minute)
	require.NoError(t, err)
	stop()
	user.Wait()

	t.Logf("refused while no cluster existed: %d creations, %d upgrades; %d rewrites of the HelmRelease", in.whileGone, in.fluxWhileGone,
		in.rewrite)
	require.Zero(t, in.created, "no empty cluster was created")
	require.Empty(t, in.unexpected, "every error is a denial by the fence or AlreadyExists")
	require.Positive(t, in.whileGone)
	require.Positive(t, in.fluxWhileGone)
	require.Positive(t, in.rewrite)
	restored, err := tenant.AwaitWhole(ctx, 1, time.Minute)
	require.NoError(t, err)
	require.NotNil(t, restored.Spec.Bootstrap)
	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	requireFence(t, tenant, false)
	require.Eventually(t, func() bool {
		hr := &fluxv2.HelmRelease{}
		require.NoError(t, platform.Client.Get(ctx, key(tenant.Namespace, harness.ReleaseName), hr))
		return !hr.Spec.Suspend && meta.IsStatusConditionTrue(hr.Status.Conditions, fluxv2.ConditionReady) && len(hr.Finalizers) == 1
	}, time.Minute, harness.Poll, "Flux is resumed")
}

// blockClaimDeletion adds a finalizer to one of the cluster's claims, so that it outlives the cluster.
func blockClaimDeletion(t *testing.T, tenant *harness.Tenant) *corev1.PersistentVolumeClaim {
	t.Helper()
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(t, platform.Client.List(t.Context(), claims, client.InNamespace(tenant.Namespace),
		client.MatchingLabels{etcdv1alpha2.LabelCluster: harness.ReleaseName}))
	require.NotEmpty(t, claims.Items)
	claim := &claims.Items[0]
	before := claim.DeepCopy()
	claim.Finalizers = append(claim.Finalizers, testFinalizer)
	require.NoError(t, platform.Client.Patch(t.Context(), claim, client.MergeFrom(before)))
	return claim
}

func unblockClaimDeletion(t *testing.T, claim *corev1.PersistentVolumeClaim) {
	t.Helper()
	require.NoError(t,
		platform.Client.Patch(t.Context(), claim, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))))
}

func awaitCondition(t *testing.T, tenant *harness.Tenant, job, kind, reason string) {
	t.Helper()
	j := &backupsv1alpha1.RestoreJob{}
	reached := func() bool {
		c := meta.FindStatusCondition(j.Status.Conditions, kind)
		return c != nil && c.Reason == reason
	}
	require.Eventually(t, func() bool {
		err := platform.Client.Get(t.Context(), key(tenant.Namespace, job), j)
		if err != nil {
			return false
		}
		return reached() || j.Status.Phase.Terminal()
	}, time.Minute, harness.Poll, "%s/%s", kind, reason)
	require.True(t, reached(), "%+v", j.Status)
}

func requireFence(t *testing.T, tenant *harness.Tenant, want bool) {
	t.Helper()
	lease := &coordinationv1.Lease{}
	require.NoError(t, platform.Client.Get(t.Context(), key(tenant.Namespace, lockLease), lease))
	require.Equal(t, want, lease.Labels["cozy-etcd.io/fence"] == "on", "%+v", lease)
	awaitFenceAnnotation(t, tenant.Namespace, want)
}

func awaitFenceAnnotation(t *testing.T, name string, want bool) {
	t.Helper()
	require.Eventually(t, func() bool {
		namespace := &corev1.Namespace{}
		err := platform.Client.Get(t.Context(), key("", name), namespace)
		return err == nil && metav1.HasAnnotation(namespace.ObjectMeta, "fence.cozy-etcd.io/etcd") == want
	}, time.Minute, harness.Poll)
}

func key(namespace, name string) types.NamespacedName {
	return types.NamespacedName{Namespace: namespace, Name: name}
}

// If the fence policy does not deny, nothing is deleted. The restore reports what is missing and continues once it is fixed.
func TestARestoreWaitsForAMissingFence(t *testing.T) {
	ctx := t.Context()
	stage.Controller(t, platform)
	tenant, old := backedUp(t, "unfenced")
	setFenceAction(t, admissionv1.Audit)
	again := sync.OnceFunc(func() { setFenceAction(t, admissionv1.Deny) })
	defer again()
	awaitNoFence(t, old)

	_, err := tenant.Restore(ctx, "r1", "b1", nil)
	require.NoError(t, err)
	awaitCondition(t, tenant, "r1", backupsv1alpha1.ConditionReady, backupsv1alpha1.ReasonFenceMissing)
	now, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	require.Equal(t, old.UID, now.UID)
	again()
	_, err = tenant.AwaitRestore(ctx, "r1", 2*time.Minute)
	require.NoError(t, err)
}

// setFenceAction sets the validation action of the fence's policy binding.
func setFenceAction(t *testing.T, action admissionv1.ValidationAction) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{}
	require.NoError(t, platform.Client.Get(ctx, client.ObjectKey{Name: fencePolicy}, binding))
	binding.Spec.ValidationActions = []admissionv1.ValidationAction{action}
	require.NoError(t, platform.Client.Update(ctx, binding))
}

// awaitNoFence waits until the API server no longer enforces the fence, which it probes in a separate namespace.
func awaitNoFence(t *testing.T, like *etcdv1alpha2.EtcdCluster) {
	t.Helper()
	require.NoError(t, platform.Env.Namespace(t.Context(), "no-fence"))
	require.NoError(t, platform.Client.Create(t.Context(), fenceLease("no-fence", "")))
	awaitFenceAnnotation(t, "no-fence", true)
	empty := &etcdv1alpha2.EtcdCluster{Spec: *like.Spec.DeepCopy()}
	empty.Namespace = "no-fence"
	empty.Name = like.Name
	require.Eventually(t, func() bool {
		return platform.Client.Create(t.Context(), empty.DeepCopy(), client.DryRunAll) == nil
	}, time.Minute, harness.Poll)
}

// fenceLease returns a free lock with the fence that a failed restore left. The release is given as name/UID.
func fenceLease(namespace, release string) *coordinationv1.Lease {
	return &coordinationv1.Lease{
		Namespace: namespace, Name: lockLease, Labels: map[string]string{"cozy-etcd.io/lock": "application", "cozy-etcd.io/fence": "on"},
		Annotations: map[string]string{
			"cozy-etcd.io/application": harness.ReleaseName, "cozy-etcd.io/fence-restorejob": "r0", "cozy-etcd.io/fence-source": "http://s3/b/k",
			"cozy-etcd.io/fence-helmrelease": release,
		}}
}

// A fence left by a failed restore stops Flux from creating an empty cluster, but does not block a new install after an uninstall.
func TestFreshInstallIgnoresTheFenceOfAnUninstalledRelease(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "fence-left", time.Hour, harness.Quick(1))
	old, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	hr := &fluxv2.HelmRelease{}
	require.NoError(t, platform.Client.Get(ctx, key(tenant.Namespace, harness.ReleaseName), hr))
	require.NoError(t, platform.Client.Create(ctx, fenceLease(tenant.Namespace, hr.Name+"/"+string(hr.UID))))
	requireFence(t, tenant, true)
	require.NoError(t, platform.Client.Delete(ctx, old))
	require.Eventually(t, func() bool { _, err := tenant.Cluster(ctx); return apierrors.IsNotFound(err) }, time.Minute, harness.Poll)
	err = platform.Flux.ForceReconcile(ctx, tenant.Namespace, harness.ReleaseName)
	require.True(t, fenced(err), "%v", err)
	requireFence(t, tenant, true)

	require.NoError(t, tenant.Uninstall(ctx))
	require.Eventually(t, func() bool {
		return hasEvent(t, tenant.Namespace, backupsv1alpha1.ReasonFenceLifted)
	}, time.Minute, harness.Poll)
	requireFence(t, tenant, false)
	awaitEmpty(t, tenant.Namespace)
	next := &fluxv2.HelmRelease{Namespace: hr.Namespace, Name: hr.Name, Spec: hr.Spec}
	require.NoError(t, platform.Client.Create(ctx, next))
	_, err = tenant.AwaitWhole(ctx, 1, time.Minute)
	require.NoError(t, err)
}
