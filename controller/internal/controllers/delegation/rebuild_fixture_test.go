package delegation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

const (
	shopNamespace = "tenant-a"
	shopRelease   = "kubernetes-shop"
	shopValues    = `{"controlPlane":{"replicas":3},"version":"v1.35"}`
	// onRelease precedes an application's annotations and labels on its HelmRelease.
	onRelease = "apps.cozystack.io-"
)

var (
	shopKey       = client.ObjectKey{Namespace: shopNamespace, Name: shopRelease}
	shopDeletedAt = time.Date(2026, 3, 1, 11, 0, 0, 0, time.UTC)
	errKilled     = errors.New("the controller was killed")
	admittedName  = regexp.MustCompile(`^kubernetes-.+-(ca|sa-certificate|talos-secrets)$`)
)

// deletedShop is a fixture in which the application shop, with its own etcd, was deleted. Its Backup is "nightly". The
// controller talks to a fake of Cozystack's API and of the policy on writes. tick fakes the rest of the platform.
type deletedShop struct {
	*fixture
	// store is the API server without those fakes.
	store client.Client

	withoutPolicy bool
	// refuses is the kind of application that Cozystack's API refuses.
	refuses string
	// stalled keeps Flux from applying changed values, as a hook of the install does while it waits.
	stalled bool
	// delegateFails makes each restore fail before it writes.
	delegateFails bool
	// onWrite is called for each write of the controller that is not a dry run, and makes it.
	onWrite func(write func() error) error

	hasData, servedEmpty bool
	restores             int
}

func newDeletedShop(t *testing.T) *deletedShop {
	t.Helper()
	f := &deletedShop{fixture: newFixture(t), onWrite: func(write func() error) error { return write() }}
	f.store = f.Client
	f.apply(`{apiVersion: v1, kind: Namespace, metadata: {name: tenant-a}}`)
	f.backupOf("old", "nightly", shopDeletedAt.Add(-time.Hour))
	require.NoError(t, identity.Write(t.Context(), f.store, shopIdentity("old")))

	c := interceptor.NewClient(f.store.(client.WithWatch), interceptor.Funcs{
		Get: f.get, Create: f.create, Update: f.update,
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, options ...client.PatchOption) error {
			return f.onWrite(func() error { return c.Patch(ctx, o, p, options...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.DeleteOption) error {
			return f.onWrite(func() error { return c.Delete(ctx, o, options...) })
		},
		SubResourcePatch: func(
			ctx context.Context, c client.Client, _ string, o client.Object, p client.Patch, options ...client.SubResourcePatchOption,
		) error {
			return f.onWrite(func() error { return c.Status().Patch(ctx, o, p, options...) })
		},
	})
	f.Common = depstest.New(c, &events.FakeRecorder{}, func() time.Time { return f.now })
	return f
}

// apply creates objects without the fakes, so that they count as no writes of the controller.
func (f *deletedShop) apply(manifests ...string) {
	direct := &fixture{t: f.t, Controllers: &Controllers{Common: deps.Common{Client: f.store}}}
	direct.apply(manifests...)
}

func shopIdentity(uid types.UID) *identity.Identity {
	secret := func(suffix, key string) cozystack.Secret {
		return cozystack.Secret{Name: shopRelease + suffix, Data: map[string][]byte{key: []byte("saved")}}
	}
	pool := func(name string) identity.Pool {
		return identity.Pool{Pool: cozystack.Pool{Name: name, Values: []byte(`{"cluster":"shop"}`)}}
	}
	return &identity.Identity{
		Namespace: shopNamespace, Application: "shop", UID: uid,
		Values: []byte(shopValues),
		Secrets: []cozystack.Secret{
			secret("-ca", "ca.crt"), secret("-sa-certificate", "sa.key"), secret("-talos-secrets", "token"), secret("-talos-ca", "tls.key"),
		},
		Pools:    []identity.Pool{pool("shop-md0"), pool("shop-gpu")},
		Deletion: &identity.Deletion{BeganAt: shopDeletedAt},
	}
}

// editIdentity changes the saved identity of the deleted control plane.
func (f *deletedShop) editIdentity(edit func(*identity.Identity)) {
	saved, err := identity.Read(f.t.Context(), deps.Uncached{Reader: f.store}, shopNamespace, "old")
	require.NoError(f.t, err)
	edit(saved)
	require.NoError(f.t, identity.Write(f.t.Context(), f.store, saved))
}

// backupOf creates a Backup of shop's etcd, named NAME-etcd, and the application's reference to it.
func (f *deletedShop) backupOf(uid, name string, takenAt time.Time) {
	listed := fmt.Sprintf(`[{"namespace":"tenant-a","name":"kubernetes-shop","uid":%q,"dataStore":"own","dataStoreSchema":%[1]q}]`, uid)
	f.apply(fmt.Sprintf(`{%s, kind: Backup, metadata: {namespace: tenant-a, name: %s-etcd, uid: %[2]s}, status: {phase: Ready},
		spec: {applicationRef: {kind: Etcd, name: kubernetes-shop-etcd}, %s, takenAt: %q, driverMetadata: {%s: '%s'}}}`,
		group, name, strategy, takenAt.Format(time.RFC3339), backupsv1alpha1.MetadataControlPlanes, listed),
		fmt.Sprintf(`{%s, kind: Backup, metadata: {namespace: tenant-a, name: %s,
		labels: {cozy-etcd.io/source-namespace: tenant-a, cozy-etcd.io/source-uid: %[2]s}},
		spec: {applicationRef: {kind: Kubernetes, name: shop}, %s, takenAt: %q}, status: {phase: Ready}}`,
			group, name, strategy, takenAt.Format(time.RFC3339)))
}

func isApplication(o client.Object) bool {
	return o.GetObjectKind().GroupVersionKind().Group == backupsv1alpha1.DefaultApplicationGroup
}

// releaseOf converts an application as Cozystack's API does.
func releaseOf(application client.Object) *fluxv2.HelmRelease {
	kind := application.GetObjectKind().GroupVersionKind().Kind
	release := &fluxv2.HelmRelease{Namespace: application.GetNamespace(), Name: cozystack.ReleaseName(application.GetName())}
	if kind == cozystack.KindPool {
		release.Name = cozystack.PoolReleaseName(application.GetName())
	}
	release.Generation = 1
	release.Labels = map[string]string{cozystack.LabelApplicationKind: kind}
	for key, value := range application.GetAnnotations() {
		metav1.SetMetaDataAnnotation(&release.ObjectMeta, onRelease+key, value)
	}
	values, _ := json.Marshal(application.(*unstructured.Unstructured).Object["spec"])
	release.Spec.Values = &apiextensionsv1.JSON{Raw: values}
	return release
}

func (f *deletedShop) get(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	if !isApplication(o) {
		return c.Get(ctx, key, o)
	}
	release := &fluxv2.HelmRelease{}
	if err := c.Get(ctx, shopKey, release); err != nil {
		return err
	}
	o.SetResourceVersion(release.ResourceVersion)
	if cozystack.IsRebuilding(release) {
		o.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRebuilding: "true"})
	}
	return cozystack.SetValues(o.(*unstructured.Unstructured), cozystack.ValuesOf(release), map[string]any{"default": "added on reading"})
}

func (f *deletedShop) create(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
	if _, isSecret := o.(*corev1.Secret); isSecret && !f.withoutPolicy && !admittedName.MatchString(o.GetName()) {
		denial := fmt.Errorf("ValidatingAdmissionPolicy '%s' denied request", cozystack.WritePolicy)
		return apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, o.GetName(), denial)
	}
	if isApplication(o) {
		if o.GetObjectKind().GroupVersionKind().Kind == f.refuses {
			return apierrors.NewForbidden(schema.GroupResource{Resource: f.refuses}, o.GetName(), errors.New("exceeded quota"))
		}
		o = releaseOf(o)
	}
	if isDryRun := len(options) > 0; isDryRun {
		return nil
	}
	return f.onWrite(func() error { return c.Create(ctx, o) })
}

func (f *deletedShop) update(ctx context.Context, c client.WithWatch, o client.Object, _ ...client.UpdateOption) error {
	if isApplication(o) {
		stored := f.release(shopRelease)
		release := releaseOf(o)
		release.UID, release.CreationTimestamp = stored.UID, stored.CreationTimestamp
		release.Generation, release.ResourceVersion = stored.Generation+1, o.GetResourceVersion()
		o = release
	}
	return f.onWrite(func() error { return c.Update(ctx, o) })
}

// exists reads an object of shop's namespace.
func (f *deletedShop) exists(name string, into client.Object) bool {
	err := f.store.Get(f.t.Context(), client.ObjectKey{Namespace: shopNamespace, Name: name}, into)
	require.NoError(f.t, client.IgnoreNotFound(err))
	return err == nil
}

// release returns nil if there is no such HelmRelease.
func (f *deletedShop) release(name string) *fluxv2.HelmRelease {
	release := &fluxv2.HelmRelease{}
	if !f.exists(name, release) {
		return nil
	}
	return release
}

// install creates an application as a user or Git does.
func (f *deletedShop) install(kind, name, values string) *fluxv2.HelmRelease {
	application := cozystack.NewApplication(kind, shopNamespace, name)
	require.NoError(f.t, cozystack.SetValues(application, []byte(values), nil))
	release := releaseOf(application)
	require.NoError(f.t, f.store.Create(f.t.Context(), release))
	return release
}

func (f *deletedShop) putSecret(suffix, key, value string) *corev1.Secret {
	secret := &corev1.Secret{Namespace: shopNamespace, Name: shopRelease + suffix, Data: map[string][]byte{key: []byte(value)}}
	require.NoError(f.t, client.IgnoreAlreadyExists(f.store.Create(f.t.Context(), secret)))
	return secret
}

// tick lets each fake take one step: the delegate, Kamaji, Cluster API's provider and Flux.
func (f *deletedShop) tick() {
	f.now = f.now.Add(time.Second)
	release := f.release(shopRelease)
	if release == nil || !release.DeletionTimestamp.IsZero() {
		return
	}
	ctx := f.t.Context()
	replicas := ptr.Deref(cozystack.ReplicasIn(cozystack.ValuesOf(release)), 2)
	owner := apis.Unstructured(schema.FromAPIVersionAndKind("controlplane.cluster.x-k8s.io/v1alpha1", "KamajiControlPlane"))
	if !f.exists(shopRelease, owner) {
		f.apply(fmt.Sprintf(`{apiVersion: controlplane.cluster.x-k8s.io/v1alpha1, kind: KamajiControlPlane,
			metadata: {namespace: tenant-a, name: kubernetes-shop}, spec: {replicas: %d}}`, replicas))
		return
	}

	ownersReplicas, _, _ := unstructured.NestedInt64(owner.Object, "spec", "replicas")
	controlPlane := &kamajiv1alpha1.TenantControlPlane{Namespace: shopNamespace, Name: shopRelease}
	if !f.exists(shopRelease, controlPlane) {
		controlPlane.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())}
		controlPlane.Spec.ControlPlane.Deployment.Replicas = new(int32(ownersReplicas))
		require.NoError(f.t, f.store.Create(ctx, controlPlane))
		return
	}

	if _, paused := owner.GetAnnotations()["cluster.x-k8s.io/paused"]; !paused {
		controlPlane.Spec.ControlPlane.Deployment.Replicas = new(int32(ownersReplicas))
	}
	f.tickKamaji(controlPlane)
	if !f.stalled && ownersReplicas != replicas {
		require.NoError(f.t, unstructured.SetNestedField(owner.Object, replicas, "spec", "replicas"))
		require.NoError(f.t, f.store.Update(ctx, owner))
	}
	f.tickDelegates()
}

func (f *deletedShop) tickKamaji(controlPlane *kamajiv1alpha1.TenantControlPlane) {
	storage := &controlPlane.Status.Storage
	switch {
	case controlPlane.Status.Certificates.CA.SecretName == "":
		controlPlane.Status.Certificates.CA.SecretName = f.putSecret("-ca", "ca.crt", "generated").Name
	case storage.Setup.Schema == "":
		storage.DataStoreName, storage.Setup.Schema = "own", string(controlPlane.UID)
		f.apply(`{apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster,
			metadata: {namespace: tenant-a, name: kubernetes-shop-etcd}, status: {clusterID: abc}}`)
	case *controlPlane.Spec.ControlPlane.Deployment.Replicas > 0 && !f.hasData:
		f.servedEmpty = true
	}
	require.NoError(f.t, f.store.Update(f.t.Context(), controlPlane))
}

// tickDelegates ends each delegate. A complete restore starts the control plane with the real Scaler.
func (f *deletedShop) tickDelegates() {
	ctx := f.t.Context()
	for _, delegate := range f.ownDelegates() {
		if hasEnded(&delegate) {
			continue
		}
		delegate.Status.Phase, delegate.Status.Message = backupsv1alpha1.RestoreJobSucceeded, "restored"
		conditionsOf(&delegate).Done(backupsv1alpha1.ReasonSucceeded, "restored")
		if f.delegateFails {
			delegate.Status.Phase, delegate.Status.Message = backupsv1alpha1.RestoreJobFailed, "no snapshot"
			conditionsOf(&delegate).Failed(backupsv1alpha1.ReasonObjectNotFound, "no snapshot")
		} else if optionsIn(&delegate)["dryRun"] == nil {
			f.hasData = true
			f.restores++
			scaler := kamaji.Scaler{Client: f.store, Reader: deps.Uncached{Reader: f.store}, Job: delegate.UID, RestoredAll: true}
			controlPlane, err := scaler.Get(ctx, shopKey.String())
			require.NoError(f.t, err)
			require.NoError(f.t, scaler.ResumeOwner(ctx, controlPlane))
			require.NoError(f.t, scaler.ScaleUp(ctx, controlPlane))
		}
		require.NoError(f.t, f.store.Status().Update(ctx, &delegate))
	}
}

func (f *deletedShop) ownDelegates() []backupsv1alpha1.RestoreJob {
	list := &backupsv1alpha1.RestoreJobList{}
	require.NoError(f.t, f.store.List(f.t.Context(), list, client.InNamespace(shopNamespace)))
	var delegates []backupsv1alpha1.RestoreJob
	for _, job := range list.Items {
		if backupsv1alpha1.IsDelegateName(job.Name) {
			delegates = append(delegates, job)
		}
	}
	return delegates
}

func optionsIn(job *backupsv1alpha1.RestoreJob) (options map[string]any) {
	_ = json.Unmarshal(job.Spec.Options.Raw, &options)
	return options
}

func (f *deletedShop) request(name, backup, options string) *backupsv1alpha1.RestoreJob {
	job := &backupsv1alpha1.RestoreJob{Namespace: shopNamespace, Name: name}
	job.Spec.BackupRef.Name = backup
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(options)}
	require.NoError(f.t, f.store.Create(f.t.Context(), job))
	return job
}

// run reconciles jobs and lets the platform follow, for long enough that they could end. While the controller is
// killed, the platform gets as far as it can.
func (f *deletedShop) run(jobs ...*backupsv1alpha1.RestoreJob) {
	f.t.Helper()
	for range 16 {
		for _, job := range jobs {
			err := f.tryReconcile(f.t.Context(), job)
			if errors.Is(err, errKilled) {
				f.settle()
				continue
			}
			require.NoError(f.t, err)
		}
		f.tick()
	}
}

func (f *deletedShop) settle() {
	for range 6 {
		f.tick()
	}
}

// rebuild runs a job for the Backup "nightly".
func (f *deletedShop) rebuild(name, options string) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	job := f.request(name, "nightly", options)
	f.run(job)
	return job
}
