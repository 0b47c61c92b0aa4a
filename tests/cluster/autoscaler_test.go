package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// A client writes 0.5 MiB/s into an etcd with a quota of 64Mi until it holds 256 MiB, and never sees NOSPACE. Neither Helm nor Flux
// changes anything afterwards.
func TestAutoscaler(t *testing.T) {
	tn := connect(t).install(t, map[string]any{
		"size": "512Mi", "quotaBackendBytes": "64Mi", "resources": map[string]any{"memory": "2Gi"},
		"gitops": map[string]any{"enabled": true, "deletionPolicy": "Delete"}, "autoscaling": map[string]any{"enabled": true},
	})
	tn.awaitAutoscaler()
	filler := &harness.Filler{BytesPerSecond: 512 << 10}
	began := time.Now()
	tn.fillSteadily(filler, 256<<20)
	t.Logf("wrote %d MiB in %s", filler.Bytes()>>20, time.Since(began).Round(time.Second))
	tn.logRequests(began)
	require.Zero(t, filler.NoSpace, "writes that were refused with NOSPACE")
	tn.etcd("all acknowledged keys", filler.Verify)

	a := tn.awaitAutoscaler()
	require.Greater(t, a.Status.Quota.Value(), int64(256<<20))
	for _, pod := range tn.members() {
		require.Contains(t, pod.Spec.Containers[0].Command, fmt.Sprintf("--quota-backend-bytes=%d", a.Status.Quota.Value()))
	}
	require.Greater(t, a.Status.Size.Value(), 2*a.Status.Quota.Value(), "a defragmentation fits")
	grown := tn.versions()
	tn.commitAndAwait(nil)
	require.Equal(t, grown, tn.versions(), "after helm upgrade")

	t.Run("Flux", func(t *testing.T) {
		inner := *tn
		inner.t = t
		inner.reconcileWithFlux()
		inner.awaitAutoscaler()
		require.Equal(t, grown, inner.versions())
	})
}

// The volume is larger than its claim, and cannot be expanded. The quota grows into it, and later commits are accepted.
func TestAutoscalerOnALargerVolume(t *testing.T) {
	tn := connectParallel(t).newTenant(t)
	tn.installEtcd(map[string]any{
		"replicas": 1, "allowDowntime": true, "storageClass": tn.offerStaticVolume("5Gi"), "size": "512Mi", "quotaBackendBytes": "448Mi",
		"resources": map[string]any{"memory": "2Gi"},
		"gitops":    map[string]any{"enabled": true, "deletionPolicy": "Delete"}, "autoscaling": map[string]any{"enabled": true},
	})
	tn.awaitAutoscaler()
	filler := &harness.Filler{BytesPerSecond: 8 << 20}
	eventually(t, "etcd to hold more than the first quota", func(context.Context) error {
		filler.NoSpace = 0 // it may be full until the member has restarted
		tn.fillSteadily(filler, 460<<20)
		return unless(filler.Bytes() >= 460<<20, "it holds %d MiB", filler.Bytes()>>20)
	})
	require.Greater(t, tn.awaitAutoscaler().Status.Quota.Value(), int64(460<<20))
	tn.commitAndAwait(map[string]any{"autoCompactionRetention": "7m"})
	tn.etcd("all acknowledged keys", filler.Verify)
}

// offerStaticVolume provisions a volume of the default class, and moves it to a class without a provisioner, which it returns.
func (tn *tenant) offerStaticVolume(size string) string {
	t := tn.t
	class := &storagev1.StorageClass{Name: tn.namespace, Provisioner: "kubernetes.io/no-provisioner"}
	require.NoError(t, tn.Create(t.Context(), class))
	t.Cleanup(func() { require.NoError(t, tn.Delete(context.Background(), class)) })
	claim := claimOf(tn.meta("static"), size)
	require.NoError(t, tn.Create(t.Context(), claim))
	eventually(t, "the default class to bind a claim that has no Pod", func(ctx context.Context) error {
		return errors.Join(tn.Get(ctx, tn.key(claim.Name), claim), unless(claim.Status.Phase == corev1.ClaimBound, "%s", claim.Status.Phase))
	})
	volume := &corev1.PersistentVolume{Name: claim.Spec.VolumeName}
	tn.patch(volume, `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
	tn.removeAll(claim, &corev1.PersistentVolumeClaimList{})
	tn.patch(volume, fmt.Sprintf(`{"spec":{"claimRef":null,"storageClassName":%q}}`, class.Name))
	eventually(t, "the volume to be available", func(ctx context.Context) error {
		err := tn.Get(ctx, client.ObjectKeyFromObject(volume), volume)
		return errors.Join(err, unless(volume.Status.Phase == corev1.VolumeAvailable, "it is %s", volume.Status.Phase))
	})
	tn.patch(volume, `{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}`)
	return class.Name
}

// fillSteadily stays with one ready member until a write fails, as a client of the Service does. It stops at the first NOSPACE.
func (tn *tenant) fillSteadily(f *harness.Filler, total int64) {
	ctx, cancel := context.WithTimeout(tn.t.Context(), patience+time.Duration(total/f.BytesPerSecond)*time.Second)
	defer cancel()
	for turn := 0; f.Bytes() < total && f.NoSpace == 0; turn++ {
		pods, err := tn.memberPods(ctx)
		require.NoError(tn.t, err, "after %d MiB", f.Bytes()>>20)
		err = errors.New("the member is not ready")
		if len(pods) > 0 && ready(pods[turn%len(pods)]) {
			err = tn.onMember(ctx, pods[turn%len(pods)].Name, func(c *clientv3.Client) (err error) {
				for err == nil && f.Bytes() < total {
					err = f.Put(ctx, c)
				}
				return err
			})
		}
		if err != nil {
			tn.t.Logf("at %d MiB: %v", f.Bytes()>>20, err)
			time.Sleep(200 * time.Millisecond)
		}
	}
}

func (tn *tenant) logRequests(since time.Time) {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	require.NoError(tn.t, tn.List(tn.t.Context(), list, client.InNamespace(tn.namespace)))
	for _, r := range list.Items {
		took := "not ended"
		if r.Status.CompletedAt != nil {
			took = "took " + r.Status.CompletedAt.Sub(r.CreationTimestamp.Time).String()
		}
		tn.t.Logf("after %s: %s, %s, %s: %s", r.CreationTimestamp.Sub(since).Round(time.Second), r.Spec.Type,
			r.Status.Phase, took, r.Status.Message)
	}
}

// awaitAutoscaler waits until nothing needs to grow, and everything is rolled out.
func (tn *tenant) awaitAutoscaler() *autoscalingv1alpha1.EtcdAutoscaler {
	tn.t.Helper()
	a := &autoscalingv1alpha1.EtcdAutoscaler{}
	e := &gitopsv1alpha1.Etcd{}
	eventually(tn.t, "the autoscaler to be idle", func(ctx context.Context) error {
		if err := errors.Join(tn.Get(ctx, tn.key(release), a), tn.Get(ctx, tn.key(release), e)); err != nil {
			return err
		}
		c := meta.FindStatusCondition(a.Status.Conditions, "Ready")
		return unless(c != nil && c.Reason == autoscalingv1alpha1.ReasonWatching && e.Status.GitOps.ChangeRequestStatus == gitopsv1alpha1.Current,
			"%v; the Etcd: %v", a.Status.Conditions, e.Status.Conditions)
	})
	return a
}

// versions identifies the specs, the requests and the member Pods.
func (tn *tenant) versions() (all []string) {
	tn.t.Helper()
	for _, o := range []client.Object{&gitopsv1alpha1.Etcd{}, &etcdv1alpha2.EtcdCluster{}, &autoscalingv1alpha1.EtcdAutoscaler{}} {
		require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(release), o))
		all = append(all, fmt.Sprintf("%T %s %d", o, o.GetUID(), o.GetGeneration()))
	}
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	require.NoError(tn.t, tn.List(tn.t.Context(), requests, client.InNamespace(tn.namespace)))
	for _, r := range requests.Items {
		all = append(all, r.Name)
	}
	for _, pod := range tn.members() {
		all = append(all, pod.Name+" "+string(pod.UID))
	}
	slices.Sort(all)
	return all
}

// reconcileWithFlux has helm-controller upgrade the release, and then reconcile it once more with drift correction.
func (tn *tenant) reconcileWithFlux() {
	t := tn.t
	tn.publishChart(chart)
	hr := fluxv2.WholeRelease()
	hr.SetNamespace(tn.namespace)
	hr.SetName(release)
	hr.Object["spec"] = map[string]any{
		"releaseName": release, "interval": "1h", "values": tn.values, "driftDetection": map[string]any{"mode": "enabled"},
		"chartRef": map[string]any{"kind": "ExternalArtifact", "name": release},
	}
	require.NoError(t, tn.Create(t.Context(), hr))
	defer func() { // Flux does not uninstall a suspended release
		tn.patch(hr, `{"spec":{"suspend":true}}`)
		require.NoError(t, tn.Delete(t.Context(), hr))
	}()
	for _, token := range []string{"first", "second"} {
		tn.patch(hr, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, fluxv2.AnnotationReconcile, token))
		eventually(t, "Flux to reconcile the release", func(ctx context.Context) error {
			now := &fluxv2.HelmRelease{}
			err := tn.Get(ctx, tn.key(release), now)
			s := now.Status
			done := s.LastHandledReconcileAt == token && meta.IsStatusConditionTrue(s.Conditions, "Ready")
			return errors.Join(err, unless(done, "%v", s.Conditions))
		})
	}
}

// publishChart serves a chart from this machine as an ExternalArtifact, until the test ends.
func (tn *tenant) publishChart(chart string) {
	t := tn.t
	if setting("LOCAL_ADDRESS", "") == "" || !tn.serves(t, fluxv2.GroupVersion.Group, "HelmRelease") {
		t.Skip("needs helm-controller with the feature gate ExternalArtifact, and LOCAL_ADDRESS")
	}
	loaded, err := loader.Load(chart)
	require.NoError(t, err)
	file, err := chartutil.Save(loaded, t.TempDir())
	require.NoError(t, err)
	archive, err := os.ReadFile(file)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", net.JoinHostPort(setting("LOCAL_ADDRESS", ""), "0"))
	require.NoError(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(archive) })}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })

	artifact := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "ExternalArtifact", "spec": map[string]any{},
		"metadata": map[string]any{"namespace": tn.namespace, "name": release},
	}}
	require.NoError(t, tn.Create(t.Context(), artifact))
	artifact.Object["status"] = map[string]any{"artifact": map[string]any{
		"path": "etcd.tgz", "url": "http://" + listener.Addr().String() + "/etcd.tgz", "revision": loaded.Metadata.Version,
		"digest": fmt.Sprintf("sha256:%x", sha256.Sum256(archive)), "lastUpdateTime": time.Now().UTC().Format(time.RFC3339),
	}}
	require.NoError(t, tn.Status().Update(t.Context(), artifact))
}
