package restorejob

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// fakeKamaji simulates Kamaji and the Deployment and PodDisruptionBudget controllers for control planes in other
// namespaces.
type fakeKamaji struct {
	*fixture
	sets map[string]*appsv1.ReplicaSet // by namespace/name of the control plane
	// broken lists the control planes whose replacement Pods never become ready.
	broken map[string]bool
}

// dataStore creates a DataStore that points at the fixture's etcd.
func (f *fixture) dataStore() *fakeKamaji {
	f.secret("s", kamajiPair())
	ref := func(key string) kamajiv1alpha1.ContentRef {
		return kamajiv1alpha1.ContentRef{
			SecretReference: &kamajiv1alpha1.SecretReference{Name: "s", Namespace: f.ns, KeyPath: key},
		}
	}

	key := ref("tls.key")
	ds := &kamajiv1alpha1.DataStore{
		Name: f.ns,
		Spec: kamajiv1alpha1.DataStoreSpec{
			Driver:    kamajiv1alpha1.DriverEtcd,
			Endpoints: []string{"etcd." + f.ns + ".svc:2379"},
			TLSConfig: &kamajiv1alpha1.TLSConfig{
				CertificateAuthority: kamajiv1alpha1.CertificateAuthority{
					Certificate: ref("tls.crt"),
					PrivateKey:  &key,
				},
				ClientCertificate: &kamajiv1alpha1.ClientCertificate{Certificate: ref("tls.crt"), PrivateKey: key},
			},
		},
	}
	require.NoError(f.t, f.admin.Create(f.t.Context(), ds))
	f.deleteAtEnd(ds)
	return &fakeKamaji{fixture: f, sets: map[string]*appsv1.ReplicaSet{}, broken: map[string]bool{}}
}

// deleteAtEnd is for the kinds that every later test would list, in all namespaces.
func (f *fixture) deleteAtEnd(o client.Object) {
	f.t.Cleanup(func() {
		require.NoError(f.t, client.IgnoreNotFound(f.admin.Delete(context.Background(), o)))
	})
}

// createControlPlane creates a control plane with a Deployment, a ReplicaSet and ready Pods, and its namespace if
// needed.
func (k *fakeKamaji) createControlPlane(ns, name string, pods int, change func(*kamajiv1alpha1.TenantControlPlane)) {
	k.t.Helper()
	ctx := k.t.Context()
	if err := k.admin.Create(ctx, &corev1.Namespace{Name: ns}); err == nil {
		k.await(func() bool {
			return k.admin.Get(ctx, client.ObjectKey{Namespace: ns, Name: "default"}, &corev1.ServiceAccount{}) == nil
		})
	}

	tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: ns, Name: name}
	tcp.Spec.ControlPlane.Service.ServiceType = "ClusterIP"
	tcp.Spec.Kubernetes.Version = "v1.34.0"
	tcp.Spec.NetworkProfile = &kamajiv1alpha1.NetworkProfile{}
	change(tcp)
	status := tcp.Status
	require.NoError(k.t, k.admin.Create(ctx, tcp))
	k.deleteAtEnd(tcp)
	tcp.Status = status
	require.NoError(k.t, k.admin.Status().Update(ctx, tcp))
	labels := map[string]string{"kamaji.clastix.io/name": name}
	template := corev1.PodTemplateSpec{
		Labels: labels,
		Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: "kube-apiserver", Image: "x"}}},
	}

	d := &appsv1.Deployment{
		Namespace: ns,
		Name:      name,
		OwnerReferences: []metav1.OwnerReference{
			*metav1.NewControllerRef(tcp, kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane")),
		},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: template},
	}
	require.NoError(k.t, k.admin.Create(ctx, d))
	rs := &appsv1.ReplicaSet{
		Namespace: ns,
		Name:      name + "-1",
		OwnerReferences: []metav1.OwnerReference{
			*metav1.NewControllerRef(d, appsv1.SchemeGroupVersion.WithKind("Deployment")),
		},
		Spec: appsv1.ReplicaSetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: template},
	}
	require.NoError(k.t, k.admin.Create(ctx, rs))
	k.sets[ns+"/"+name] = rs
	for range pods {
		k.pod(rs, labels, true)
	}

	// Pods that only have the labels are not API servers, whatever controls them.
	k.createBarePod(ns, name+"-decoy", labels, nil)
	stray := &appsv1.ReplicaSet{Namespace: ns, Name: name + "-stray", Spec: rs.Spec}
	require.NoError(k.t, k.admin.Create(ctx, stray))
	k.createBarePod(ns, name+"-strays", labels,
		[]metav1.OwnerReference{*metav1.NewControllerRef(stray, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))})
}

func (k *fakeKamaji) pod(rs *appsv1.ReplicaSet, labels map[string]string, ready bool) {
	p := &corev1.Pod{
		Namespace:    rs.Namespace,
		GenerateName: rs.Name + "-",
		Labels:       labels,
		OwnerReferences: []metav1.OwnerReference{
			*metav1.NewControllerRef(rs, appsv1.SchemeGroupVersion.WithKind("ReplicaSet")),
		},
		Spec: rs.Spec.Template.Spec,
	}
	require.NoError(k.t, k.admin.Create(k.t.Context(), p))
	k.markRunning(p, ready)
}

func (k *fakeKamaji) createBarePod(ns, name string, labels map[string]string, owners []metav1.OwnerReference) {
	p := &corev1.Pod{
		Namespace: ns, Name: name, Labels: labels, OwnerReferences: owners,
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "x"}}},
	}
	require.NoError(k.t, k.admin.Create(k.t.Context(), p))
	k.markRunning(p, true)
}

func (k *fakeKamaji) markRunning(p *corev1.Pod, ready bool) {
	status := corev1.ConditionFalse
	if ready {
		status = corev1.ConditionTrue
	}
	p.Status.Phase = corev1.PodRunning
	p.Status.Conditions = []corev1.PodCondition{{
		Type:               corev1.PodReady,
		Status:             status,
		LastTransitionTime: metav1.Now(),
	}}
	require.NoError(k.t, k.admin.Status().Update(k.t.Context(), p))
}

func (k *fakeKamaji) pods(controlPlane string) []corev1.Pod {
	rs := k.sets[controlPlane]
	list := &corev1.PodList{}
	require.NoError(k.t, k.admin.List(k.t.Context(), list, client.InNamespace(rs.Namespace)))
	return slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return !metav1.IsControlledBy(&p, rs) })
}

// step replaces a missing Pod. The replacement becomes ready in the next step.
func (k *fakeKamaji) step(want int) {
	for controlPlane, rs := range k.sets {
		pods := k.pods(controlPlane)
		for i := range pods {
			if !kamaji.PodReady(&pods[i]) && !k.broken[controlPlane] {
				k.markRunning(&pods[i], true)
			}
		}
		if len(pods) < want {
			k.pod(rs, rs.Spec.Template.Labels, false)
		}
	}
}

func (k *fakeKamaji) uids(controlPlane string) []types.UID {
	var uids []types.UID
	for _, p := range k.pods(controlPlane) {
		uids = append(uids, p.UID)
	}
	return uids
}

// drive runs a job to its end while it steps the fake Kamaji, and calls check after each reconcile.
func (k *fakeKamaji) drive(job string, want int, check func()) *backupsv1alpha1.RestoreJob {
	k.t.Helper()
	deadline := time.Now().Add(testTimeout)
	k.reads.start()
	defer k.reads.stop()
	for {
		res, err := k.reconcileOnce(job)
		j := k.job(job)
		if Finished(j) {
			return j
		}
		require.True(k.t, time.Now().Before(deadline), "%v %+v", err, j.Status)
		check()
		if res.RequeueAfter == statemachine.Immediately && err == nil {
			continue
		}
		k.ops.step()
		k.step(want)
		time.Sleep(pollInterval)
		k.reads.waited()
	}
}

func refersTo(ds string) func(*kamajiv1alpha1.TenantControlPlane) {
	return func(p *kamajiv1alpha1.TenantControlPlane) { p.Spec.DataStore = ds }
}

// setupLive creates the objects that a live restore needs.
func (f *fixture) setupLive() *fakeKamaji {
	f.t.Helper()
	backup := newBackup()
	// The control planes of a test are older than its Backup.
	backup.Spec.TakenAt = metav1.NewTime(time.Now().Add(time.Hour))
	f.create(newRelease(), backup)
	f.apply(chartCluster(f.ns, true))
	f.ops.up()
	return f.dataStore()
}

// createKube creates the control plane "kube" without Pods in its own namespace. Its keys are below /NAME_kube/.
func (k *fakeKamaji) createKube(name string, replicas int32) (string, int32) {
	k.t.Helper()
	ns := k.ns + "-" + name
	k.createControlPlane(ns, "kube", 0, func(p *kamajiv1alpha1.TenantControlPlane) {
		p.Spec.DataStore = k.ns
		p.Spec.ControlPlane.Deployment.Replicas = &replicas
		p.Status.Storage.DataStoreName = k.ns
		p.Status.Storage.Setup.Schema = name + "_kube"
	})
	// The Deployment has as many replicas as Pods.
	d := &appsv1.Deployment{Namespace: ns, Name: "kube"}
	mergePatch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":0}}`))
	require.NoError(k.t, k.admin.Patch(k.t.Context(), d, mergePatch))
	return ns, replicas
}

func (k *fakeKamaji) controlPlane(ns string) *kamajiv1alpha1.TenantControlPlane {
	p := &kamajiv1alpha1.TenantControlPlane{}
	if err := k.admin.Get(k.t.Context(), client.ObjectKey{Namespace: ns, Name: "kube"}, p); err != nil {
		k.t.Error(err)
	}
	return p
}

// kamajiPair returns a self-signed certificate and its key.
var kamajiPair = sync.OnceValue(func() map[string][]byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		NotAfter:              time.Now().Add(24 * time.Hour),
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		panic(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		panic(err)
	}
	return map[string][]byte{
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}
})
