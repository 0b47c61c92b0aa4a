package delegation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const forceAt = "reconcile.fluxcd.io/forceAt"

func (f *deletedShop) requireEnded(job *backupsv1alpha1.RestoreJob, reason string) {
	f.t.Helper()
	require.Equal(f.t, reason, status.ReadyReason(job.Status.Conditions), job.Status.Message)
	require.True(f.t, hasEnded(job), job.Status.Message)
}

func (f *deletedShop) controlPlane() *kamajiv1alpha1.TenantControlPlane {
	controlPlane := &kamajiv1alpha1.TenantControlPlane{}
	require.True(f.t, f.exists(shopRelease, controlPlane))
	return controlPlane
}

// requireBack checks all that a rebuild promises.
func (f *deletedShop) requireBack(job *backupsv1alpha1.RestoreJob) {
	t := f.t
	t.Helper()
	f.requireEnded(job, backupsv1alpha1.ReasonSucceeded)
	require.True(t, meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionApplicationRecreated))
	require.False(t, f.servedEmpty, "an empty control plane has served")
	require.Equal(t, 1, f.restores)

	release := f.release(shopRelease)
	require.JSONEq(t, shopValues, string(cozystack.ValuesOf(release)))
	require.Empty(t, release.Annotations)
	require.EqualValues(t, 3, *f.controlPlane().Spec.ControlPlane.Deployment.Replicas)
	require.Equal(t, map[string]string{"cozy-etcd.io/restored-from": "old"}, f.controlPlane().Annotations)

	for _, saved := range shopIdentity("old").Secrets {
		secret := &corev1.Secret{}
		require.True(t, f.exists(saved.Name, secret), saved.Name)
		require.Equal(t, saved.Data, secret.Data)
	}
	require.NotNil(t, f.release("kubernetes-nodes-shop-md0"))
	require.NotNil(t, f.release("kubernetes-nodes-shop-gpu"))
}

func (f *deletedShop) requireNothingCreated() {
	f.t.Helper()
	require.Nil(f.t, f.release(shopRelease))
	require.False(f.t, f.exists(shopRelease+"-talos-ca", &corev1.Secret{}))
	require.Empty(f.t, f.ownDelegates())
}

func (f *deletedShop) delegateOptions() map[string]any {
	f.t.Helper()
	delegates := f.ownDelegates()
	require.Len(f.t, delegates, 1)
	return optionsIn(&delegates[0])
}

func TestAPlainRestoreJobBringsADeletedApplicationBack(t *testing.T) {
	f := newDeletedShop(t)
	f.install(cozystack.KindPool, "shop-md0", `{"cluster":"shop"}`)
	f.install(cozystack.KindPool, "blog-md0", `{"cluster":"blog"}`)

	f.requireBack(f.rebuild("back", `{}`))

	require.Equal(t, map[string]any{
		"controlPlane": "tenant-a/kubernetes-shop", "controlPlaneUID": "old", "fromPrefix": "/old/", "safetySnapshot": false,
	}, f.delegateOptions())
	require.Equal(t, "nightly-etcd", f.ownDelegates()[0].Spec.BackupRef.Name)
	require.NotEmpty(t, f.release("kubernetes-nodes-shop-md0").Annotations[forceAt], "a pool that survived has lost its machines")
	require.Empty(t, f.release("kubernetes-nodes-blog-md0").Annotations[forceAt])
}

// putTalosJob creates the Job that has written a pool's TalosConfigTemplate.
func (f *deletedShop) putTalosJob(pool string) *batchv1.Job {
	release := cozystack.PoolReleaseName(pool)
	job := &batchv1.Job{Namespace: shopNamespace, Name: release + "-talos-reconcile-md0-07b3ea"}
	job.Labels = map[string]string{"app.kubernetes.io/instance": release}
	job.Spec.Template.Labels = map[string]string{"cozystack.io/talos-reconcile": release}
	require.NoError(f.t, f.store.Create(f.t.Context(), job))
	return job
}

func TestTheTalosJobOfASurvivingPoolIsGoneBeforeItsUpgrade(t *testing.T) {
	f := newDeletedShop(t)
	pool := f.install(cozystack.KindPool, "shop-md0", `{"cluster":"shop"}`)
	f.install(cozystack.KindPool, "blog-md0", `{"cluster":"blog"}`)
	old, ofNeighbor := f.putTalosJob("shop-md0"), f.putTalosJob("blog-md0")
	old.Finalizers = []string{"example.com/held"}
	require.NoError(t, f.store.Update(t.Context(), old))

	job := f.request("back", "nightly", `{}`)
	for range 16 {
		_ = f.tryReconcile(t.Context(), job)
		f.tick()
	}
	require.Empty(t, f.release(pool.Name).Annotations[forceAt])

	require.True(t, f.exists(old.Name, old))
	old.Finalizers = nil
	require.NoError(t, f.store.Update(t.Context(), old))
	f.run(job)
	f.requireBack(job)
	require.False(t, f.exists(old.Name, old))
	require.True(t, f.exists(ofNeighbor.Name, ofNeighbor))

	ofUpgrade := f.putTalosJob("shop-md0")
	require.NoError(t, cozystack.ReapplyPool(t.Context(), f.store, f.store, f.release(pool.Name), string(f.controlPlane().UID)))
	require.True(t, f.exists(ofUpgrade.Name, ofUpgrade), "a repeated step must not delete the Job of the upgrade")
}

func TestARebuildEndsTheSameIfKilledAtAnyWrite(t *testing.T) {
	for _, applied := range []bool{false, true} {
		for fatal, killed := 1, true; killed; fatal++ {
			t.Run(fmt.Sprintf("write %d, applied %t", fatal, applied), func(t *testing.T) {
				f := newDeletedShop(t)
				f.install(cozystack.KindPool, "shop-md0", `{"cluster":"shop"}`)
				talosJob := f.putTalosJob("shop-md0")
				writes := 0
				killed = false
				f.onWrite = func(write func() error) error {
					if writes++; writes != fatal {
						return write()
					}
					killed = true
					if applied {
						require.NoError(t, write())
					}
					return errKilled
				}
				f.requireBack(f.rebuild("back", `{}`))
				require.Equal(t, false, f.delegateOptions()["safetySnapshot"])
				require.False(t, f.exists(talosJob.Name, talosJob))
				require.NotEmpty(t, f.release("kubernetes-nodes-shop-md0").Annotations[forceAt])
				require.Greater(t, writes, 12)
			})
		}
	}
}

func TestNoEmptyControlPlaneServesIfGitAppliesTheApplicationAtAnyWrite(t *testing.T) {
	for at, applied := 1, true; applied; at++ {
		t.Run(fmt.Sprintf("after write %d", at), func(t *testing.T) {
			f := newDeletedShop(t)
			writes := 0
			applied = false
			f.onWrite = func(write func() error) error {
				err := write()
				if writes++; writes == at {
					applied = true
					f.applyFromGit()
				}
				return err
			}
			job := f.rebuild("back", `{}`)
			if status.ReadyReason(job.Status.Conditions) != backupsv1alpha1.ReasonAnotherCluster {
				f.requireBack(job)
				return
			}
			require.LessOrEqual(t, at, 2, "Git has come before the Secrets")
			require.Zero(t, f.restores)
		})
	}
}

// The policy etcd-rebuild refuses this edit. The fixture has no such policy.
func TestAControlPlaneThatHasStartedEmptyIsRestoredWithASafetySnapshot(t *testing.T) {
	f := newDeletedShop(t)
	job := f.request("back", "nightly", `{}`)
	for range 3 {
		f.reconcile(job)
	}
	require.True(t, cozystack.IsRebuilding(f.release(shopRelease)))
	f.applyFromGit()
	f.settle()
	require.True(t, f.servedEmpty)

	f.run(job)
	f.servedEmpty = false
	f.requireBack(job)
	require.NotContains(t, f.delegateOptions(), "safetySnapshot")
}

// applyFromGit creates the application, or gives it its values.
func (f *deletedShop) applyFromGit() {
	release := f.release(shopRelease)
	if release == nil {
		f.install(cozystack.KindKubernetes, "shop", shopValues)
		return
	}
	release.Spec.Values.Raw = []byte(shopValues)
	require.NoError(f.t, f.store.Update(f.t.Context(), release))
}

func TestTheControlPlaneStartsWhileAHookOfTheInstallWaitsForIt(t *testing.T) {
	f := newDeletedShop(t)
	f.stalled = true
	f.requireBack(f.rebuild("back", `{}`))
}

func TestADryRunOfARebuildCreatesNothing(t *testing.T) {
	f := newDeletedShop(t)
	job := f.rebuild("try", `{"dryRun":true}`)

	f.requireEnded(job, backupsv1alpha1.ReasonDryRun)
	require.Equal(t, `dry run: nothing was changed. The restore would create application "shop" with its values, `+
		`its Secrets (kubernetes-shop-ca, kubernetes-shop-sa-certificate, kubernetes-shop-talos-secrets, kubernetes-shop-talos-ca), `+
		`its worker pools (shop-md0, shop-gpu) and its data of 2026-03-01T10:00:00Z`, job.Status.Message)
	require.True(t, meta.IsStatusConditionFalse(job.Status.Conditions, backupsv1alpha1.ConditionApplicationRecreated))
	f.requireNothingCreated()
}

func TestAFailedRebuildStaysStoppedAndTheNextJobContinues(t *testing.T) {
	f := newDeletedShop(t)
	f.delegateFails = true
	failed := f.rebuild("first", `{}`)

	f.requireEnded(failed, backupsv1alpha1.ReasonObjectNotFound)
	require.Equal(t, "no snapshot"+staysStoppedNote, failed.Status.Message)
	require.Zero(t, *f.controlPlane().Spec.ControlPlane.Deployment.Replicas)
	require.Nil(t, f.release("kubernetes-nodes-shop-md0"))

	f.delegateFails = false
	f.requireBack(f.rebuild("second", `{}`))
}

func TestARebuildContinuesFromTheStoredMarksOfFormat17(t *testing.T) {
	f := newDeletedShop(t)
	for _, saved := range shopIdentity("old").Secrets {
		secret := &corev1.Secret{Namespace: shopNamespace, Name: saved.Name, Data: saved.Data}
		require.NoError(t, f.store.Create(t.Context(), secret))
	}
	f.apply(`{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {namespace: tenant-a, name: kubernetes-shop,
		annotations: {apps.cozystack.io-cozy-etcd.io/rebuilding: "true"}}, spec: {values: {controlPlane: {replicas: 0}, version: v1.35}}}`)
	f.settle()
	controlPlane := f.controlPlane()
	controlPlane.Annotations = map[string]string{"cozy-etcd.io/awaits-data-of": "old"}
	require.NoError(t, f.store.Update(t.Context(), controlPlane))
	held, err := kamaji.Scaler{Reader: f.Uncached}.Get(t.Context(), shopKey.String())
	require.NoError(t, err)
	require.True(t, held.AwaitsData())

	f.requireBack(f.rebuild("back", `{}`))
}

func TestOnlyTheFirstOfTwoRebuildsGoesWithoutASafetySnapshot(t *testing.T) {
	f := newDeletedShop(t)
	f.run(f.request("first", "nightly", `{}`), f.request("second", "nightly", `{}`))

	var skipped []any
	for _, delegate := range f.ownDelegates() {
		skipped = append(skipped, optionsIn(&delegate)["safetySnapshot"])
	}
	require.ElementsMatch(t, []any{false, nil}, skipped)
}

func TestARunningApplicationWithTheSavedCAIsRestoredInPlace(t *testing.T) {
	f := newDeletedShop(t)
	f.putSecret("-ca", "ca.crt", "saved")
	f.install(cozystack.KindKubernetes, "shop", `{}`)
	f.settle()

	f.requireEnded(f.rebuild("back", `{}`), backupsv1alpha1.ReasonSucceeded)
	require.NotContains(t, f.delegateOptions(), "safetySnapshot")
	require.Equal(t, "/old/", f.delegateOptions()["fromPrefix"])
	require.JSONEq(t, `{}`, string(cozystack.ValuesOf(f.release(shopRelease))))

	require.NoError(t, f.store.Delete(t.Context(), f.release("kubernetes-nodes-shop-gpu")))
	f.requireEnded(f.rebuild("again", `{}`), backupsv1alpha1.ReasonSucceeded)
	require.Nil(t, f.release("kubernetes-nodes-shop-gpu"), "only the first return brings pools")
}

func TestANamesakeWithAnotherCAGetsOnlyTheDataAndOnlyOnRequest(t *testing.T) {
	f := newDeletedShop(t)
	release := f.install(cozystack.KindKubernetes, "shop", `{}`)
	release.Labels[onRelease+"kustomize.toolkit.fluxcd.io/name"] = "clusters"
	release.Labels[onRelease+"kustomize.toolkit.fluxcd.io/namespace"] = "flux"
	require.NoError(t, f.store.Update(t.Context(), release))

	refused := f.rebuild("back", `{}`)
	f.requireEnded(refused, backupsv1alpha1.ReasonAnotherCluster)
	require.Contains(t, refused.Status.Message, "Either suspend Kustomization flux/clusters, which would create it again, delete that application")
	require.Contains(t, refused.Status.Message, "or set spec.options.dataOnly to true")
	require.Empty(t, f.controlPlane().Annotations)
	require.Empty(t, f.ownDelegates())

	f.requireEnded(f.rebuild("data", `{"dataOnly":true}`), backupsv1alpha1.ReasonSucceeded)
	require.NotContains(t, f.delegateOptions(), "safetySnapshot")
	require.Nil(t, f.release("kubernetes-nodes-shop-md0"))
}

func TestARebuildWaitsUntilTheDeletionHasEnded(t *testing.T) {
	held := []string{"example.com/held"}
	for awaited, leftover := range map[string]client.Object{
		`application "shop"`: &fluxv2.HelmRelease{Name: shopRelease, Finalizers: held},
		`pool "shop-md0"`:    &fluxv2.HelmRelease{Name: "kubernetes-nodes-shop-md0", Finalizers: held},
		"its control plane":  &kamajiv1alpha1.TenantControlPlane{Name: shopRelease, UID: "old", Finalizers: held},
		"Secret kubernetes-shop-ca": &corev1.Secret{
			Name: shopRelease + "-ca", OwnerReferences: []metav1.OwnerReference{{Kind: "TenantControlPlane", UID: "old"}},
		},
	} {
		t.Run(awaited, func(t *testing.T) {
			f := newDeletedShop(t)
			leftover.SetNamespace(shopNamespace)
			require.NoError(t, f.store.Create(t.Context(), leftover))
			if len(leftover.GetFinalizers()) > 0 {
				require.NoError(t, f.store.Delete(t.Context(), leftover))
			}
			job := f.rebuild("back", `{}`)
			require.Contains(t, job.Status.Message, awaited+" still exists")
			require.False(t, f.exists(shopRelease+"-talos-ca", &corev1.Secret{}))

			require.True(t, f.exists(leftover.GetName(), leftover))
			leftover.SetFinalizers(nil)
			require.NoError(t, f.store.Update(t.Context(), leftover))
			require.NoError(t, client.IgnoreNotFound(f.store.Delete(t.Context(), leftover)))
			f.run(job)
			f.requireBack(job)
		})
	}
}

func TestARebuildIsRefusedBeforeItCreatesAnything(t *testing.T) {
	for name, c := range map[string]struct {
		prepare         func(*deletedShop)
		options, reason string
	}{
		"without the policy":   {func(f *deletedShop) { f.withoutPolicy = true }, `{}`, backupsv1alpha1.ReasonWritePolicyMissing},
		"beyond the quota":     {func(f *deletedShop) { f.refuses = "Kubernetes" }, `{}`, backupsv1alpha1.ReasonApplicationRefused},
		"with a selection":     {func(*deletedShop) {}, `{"onlyNamespaces":"a"}`, backupsv1alpha1.ReasonOptionsInvalid},
		"with an invalid time": {func(*deletedShop) {}, `{"recoveryTime":"then"}`, backupsv1alpha1.ReasonOptionsInvalid},
		"without a change log": {func(*deletedShop) {}, `{"recoveryTime":"latest"}`, backupsv1alpha1.ReasonChangeLogNotFound},
		"over another Secret": {
			func(f *deletedShop) { f.putSecret("-sa-certificate", "sa.key", "other") }, `{}`, backupsv1alpha1.ReasonAnotherCluster,
		},
		"with the identity of another application": {
			func(f *deletedShop) { f.editIdentity(func(i *identity.Identity) { i.Application = "blog" }) },
			`{}`, backupsv1alpha1.ReasonIdentityNotFound,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDeletedShop(t)
			c.prepare(f)
			f.requireEnded(f.rebuild("back", c.options), c.reason)
			f.requireNothingCreated()
		})
	}
}

func TestARebuildTakesNoNamesTypesOrPlatformValuesFromTheIdentity(t *testing.T) {
	f := newDeletedShop(t)
	f.editIdentity(func(i *identity.Identity) {
		i.Values = []byte(`{"_namespace":{"etcd":"tenant-root"},"controlPlane":{"replicas":3},"version":"v1.35"}`)
		i.Secrets[1].Type = corev1.SecretTypeServiceAccountToken
		i.Secrets[1].Data["release"] = []byte("planted")
		i.Secrets = append(i.Secrets, cozystack.Secret{Name: "kubernetes-blog-ca"})
		i.Pools = append(i.Pools, identity.Pool{Pool: cozystack.Pool{Name: "blog-md0", Values: []byte(`{"cluster":"blog"}`)}})
	})

	f.requireBack(f.rebuild("back", `{}`))
	key := &corev1.Secret{}
	require.True(t, f.exists(shopRelease+"-sa-certificate", key))
	require.Equal(t, corev1.SecretTypeOpaque, key.Type)
	require.Equal(t, shopRelease, key.Labels["kamaji.clastix.io/name"])
	require.False(t, f.exists("kubernetes-blog-ca", &corev1.Secret{}))
	require.Nil(t, f.release("kubernetes-nodes-blog-md0"))
}

func TestABackupOfAnotherNamespaceRecreatesNothing(t *testing.T) {
	f := newDeletedShop(t)
	f.apply(`{` + group + `, kind: Backup, metadata: {namespace: tenant-a, name: edited,
		labels: {cozy-etcd.io/source-namespace: parent, cozy-etcd.io/source-uid: of-neighbor, cozy-etcd.io/control-plane-uid: old}},
		spec: {applicationRef: {kind: Kubernetes, name: shop}, ` + strategy + `, takenAt: "2026-03-01T12:00:00Z"}}`)
	job := f.request("back", "edited", `{}`)
	f.run(job)

	f.requireEnded(job, backupsv1alpha1.ReasonApplicationNotFound)
	f.requireNothingCreated()
}

func TestARefusedPoolFailsTheJobAfterTheDataAreBack(t *testing.T) {
	f := newDeletedShop(t)
	f.refuses = cozystack.KindPool
	job := f.rebuild("back", `{}`)

	f.requireEnded(job, backupsv1alpha1.ReasonApplicationRefused)
	require.Contains(t, job.Status.Message, `application "shop" is back with its data, but lacks workers`)
	require.Contains(t, job.Status.Message, `pool "shop-gpu"`)
	require.True(t, f.hasData)
}

func TestARebuildIsRefusedWhileOnlyCozystacksBackupHasTheDisks(t *testing.T) {
	withTheirBackup := func(cluster string) *deletedShop {
		f := newDeletedShop(t)
		f.apply(`{`+group+`, kind: Backup, metadata: {namespace: tenant-a, name: theirs}, status: {phase: Ready},
			spec: {applicationRef: {kind: Kubernetes, name: shop}, takenAt: "2026-03-01T02:00:00Z",
			strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Kubernetes, name: default},
			driverMetadata: {kubernetes.strategy.backups.cozystack.io/datavolumes: "pvc-1,pvc-2",
			kubernetes.strategy.backups.cozystack.io/`+cluster+`}}}`,
			`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: tenant-a, name: pvc-1}}`)
		return f
	}

	f := withTheirBackup("tenantcontrolplane-uid: old")
	refused := f.rebuild("back", `{"dryRun":true,"restoreTimeoutSeconds":"1h"}`)
	f.requireEnded(refused, backupsv1alpha1.ReasonDisksMissing)
	require.Regexp(t, `^1 disk .*"backupRef":\{"name":"theirs"\}.* `+
		`kubectl cozy-etcd restore nightly --kubernetes=shop --deadline=1h -n tenant-a .*allowMissingDisks`, refused.Status.Message)
	f.requireNothingCreated()
	f.requireBack(f.rebuild("without", `{"allowMissingDisks":true}`))

	f = withTheirBackup("tenantcontrolplane-uid: earlier")
	require.NoError(t, identity.Write(t.Context(), f.store, shopIdentity("earlier")))
	f.requireEnded(f.rebuild("same-ca", `{}`), backupsv1alpha1.ReasonDisksMissing)

	f = withTheirBackup("datastore-prefix: old")
	f.requireEnded(f.rebuild("without-uid", `{}`), backupsv1alpha1.ReasonDisksMissing)

	f = withTheirBackup("tenantcontrolplane-uid: of-a-namesake")
	f.requireBack(f.rebuild("back", `{}`))
}

func TestOnlyDisksOfTheRestoredStateRefuseARebuild(t *testing.T) {
	const latest = `{"recoveryTime":"latest"}`
	for name, c := range map[string]struct {
		claims          []string
		options, reason string
	}{
		"its volume was deleted earlier":    {[]string{}, latest, backupsv1alpha1.ReasonSucceeded},
		"it was deleted with the cluster":   {[]string{"gone"}, latest, backupsv1alpha1.ReasonDisksMissing},
		"the claims are unknown":            {nil, latest, backupsv1alpha1.ReasonDisksMissing},
		"an earlier state may still use it": {[]string{}, `{}`, backupsv1alpha1.ReasonDisksMissing},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDeletedShop(t)
			f.annotate("nightly-etcd", backupsv1alpha1.AnnotationChangeLog, `{"logID":"log","revision":5,"start":"2026-03-01T10:00:00Z"}`)
			f.editIdentity(func(i *identity.Identity) { i.Deletion.Claims = c.claims })
			f.apply(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: tenant-a, name: kept}}`)
			// The newer Backup has only a disk that still exists.
			for hour, disk := range []string{"gone", "kept"} {
				f.apply(fmt.Sprintf(`{%s, kind: Backup, metadata: {namespace: tenant-a, name: with-%s}, status: {phase: Ready},
					spec: {applicationRef: {kind: Kubernetes, name: shop}, takenAt: "2026-03-01T0%d:00:00Z",
					strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Kubernetes, name: default},
					driverMetadata: {kubernetes.strategy.backups.cozystack.io/datavolumes: %[2]s,
					kubernetes.strategy.backups.cozystack.io/tenantcontrolplane-uid: old}}}`, group, disk, hour))
			}
			f.requireEnded(f.rebuild("back", c.options), c.reason)
		})
	}
}

func TestNoTargetOfADeletedClusterIsLaterThanItsDeletion(t *testing.T) {
	const lastMoment, earlier = "2026-03-01T11:00:02Z", "2026-03-01T10:30:00Z"
	for name, c := range map[string]struct {
		options, ofBackup, logEnd string
		unseen                    bool
		want                      any
	}{
		"latest":                   {options: `{"recoveryTime":"latest"}`, want: lastMoment},
		"a later time":             {options: `{"recoveryTime":"2026-03-01T11:00:30Z"}`, want: lastMoment},
		"an earlier time":          {options: `{"recoveryTime":"` + earlier + `"}`, ofBackup: lastMoment, want: earlier},
		"the last Backup":          {options: `{}`, ofBackup: lastMoment, want: lastMoment},
		"another Backup":           {options: `{}`},
		"a log that ends too soon": {options: `{"recoveryTime":"latest"}`, logEnd: earlier, want: "latest"},
		"an unseen deletion":       {options: `{"recoveryTime":"latest"}`, unseen: true, want: "latest"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDeletedShop(t)
			if c.logEnd == "" {
				c.logEnd = "2026-03-01T11:01:00Z"
			}
			f.annotate("nightly-etcd", backupsv1alpha1.AnnotationChangeLog,
				`{"logID":"log","revision":5,"start":"2026-03-01T10:00:00Z","end":"`+c.logEnd+`","endRevision":9,"cause":"ClusterDeleted"}`)
			if c.ofBackup != "" {
				f.annotate("nightly", backupsv1alpha1.AnnotationRecoveryTime, c.ofBackup)
			}
			if c.unseen {
				f.editIdentity(func(i *identity.Identity) { i.Deletion = nil })
			}
			f.requireBack(f.rebuild("back", c.options))
			require.Equal(t, c.want, f.delegateOptions()["recoveryTime"])
		})
	}
}

func (f *deletedShop) annotate(name, key, value string) {
	backup := &backupsv1alpha1.Backup{}
	require.True(f.t, f.exists(name, backup))
	metav1.SetMetaDataAnnotation(&backup.ObjectMeta, key, value)
	require.NoError(f.t, f.store.Update(f.t.Context(), backup))
}

func TestARebuildFromAnImportedBackupStartsFromIt(t *testing.T) {
	f := newDeletedShop(t)
	imported := &backupsv1alpha1.Backup{}
	require.True(t, f.exists("nightly-etcd", imported))
	imported.Labels = map[string]string{backupsv1alpha1.LabelImported: "true"}
	// Only its change log has the control plane's first start.
	const listed = backupsv1alpha1.MetadataControlPlanes
	imported.Spec.DriverMetadata[listed] = strings.Replace(imported.Spec.DriverMetadata[listed], `"uid"`, `"notWhole":true,"uid"`, 1)
	require.NoError(t, f.store.Update(t.Context(), imported))

	f.requireEnded(f.rebuild("without-log", `{}`), backupsv1alpha1.ReasonBackupNotReady)
	f.requireBack(f.rebuild("back", `{"recoveryRevision":77}`))
	require.Equal(t, "nightly-etcd", f.ownDelegates()[0].Spec.BackupRef.Name)
	require.EqualValues(t, 77, f.delegateOptions()["recoveryRevision"])
}

func TestTheBackupChoosesAmongTwoDeletionsOfACluster(t *testing.T) {
	f := newDeletedShop(t)
	f.backupOf("second", "later", shopDeletedAt.Add(time.Minute))
	second := shopIdentity("second")
	second.Values = []byte(`{"version":"v1.36"}`)
	require.NoError(t, identity.Write(t.Context(), f.store, second))

	job := f.request("back", "later", `{}`)
	f.run(job)
	f.requireEnded(job, backupsv1alpha1.ReasonSucceeded)
	require.Equal(t, "/second/", f.delegateOptions()["fromPrefix"])
	require.JSONEq(t, `{"version":"v1.36"}`, string(cozystack.ValuesOf(f.release(shopRelease))))
	require.EqualValues(t, cozystack.DefaultReplicas, *f.controlPlane().Spec.ControlPlane.Deployment.Replicas)
}

func TestARebuildThatGetsNoControlPlaneTimesOutAndHoldsNoOtherJob(t *testing.T) {
	f := newDeletedShop(t)
	job := f.request("back", "nightly", `{}`)
	for range 3 {
		f.reconcile(job)
	}
	require.Equal(t, "waiting for the application's control plane", job.Status.Message)
	f.now = f.now.Add(time.Second)
	require.False(t, newRestoreJobs(f.Controllers).isQueued(t.Context(), f.request("other", "nightly", `{}`)))

	f.now = f.now.Add(31 * time.Minute)
	f.reconcile(job)
	f.requireEnded(job, backupsv1alpha1.ReasonDeadlineExceeded)
	require.Contains(t, job.Status.Message, staysStoppedNote)
}
