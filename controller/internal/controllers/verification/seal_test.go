package verification

import (
	"context"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// withRecipient creates the strategy of the fixture's Backups, and a DataStore for its etcd.
func (w *fixture) withRecipient() age.Identity {
	w.t.Helper()
	pair, err := sealingtest.ClassicKey()
	require.NoError(w.t, err)
	strategy := &strategyv1alpha1.Etcd{Name: "s3"}
	strategy.Annotations = map[string]string{sealing.AnnotationRecipients: pair.Recipient().String()}
	strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
		Endpoint: "http://s3.example", Bucket: "b", CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "keys"},
	}
	dataStore := &kamajiv1alpha1.DataStore{Name: w.namespace}
	dataStore.Spec.Driver = "etcd"
	dataStore.Spec.Endpoints = []string{"etcd." + w.namespace + ".svc:2379"}
	pem := kamajiv1alpha1.ContentRef{Content: []byte("unused")}
	dataStore.Spec.TLSConfig = &kamajiv1alpha1.TLSConfig{
		CertificateAuthority: kamajiv1alpha1.CertificateAuthority{Certificate: pem, PrivateKey: &pem},
		ClientCertificate:    &kamajiv1alpha1.ClientCertificate{Certificate: pem, PrivateKey: pem},
	}
	for _, object := range []client.Object{strategy, dataStore} {
		require.NoError(w.t, w.r.Create(w.t.Context(), object))
		w.t.Cleanup(func() { require.NoError(w.t, w.r.Delete(context.Background(), object)) })
	}
	return pair
}

// controlPlane creates a TenantControlPlane whose status names two Secrets, and those of the Secrets that are listed.
func (w *fixture) controlPlane(name string, secrets ...string) {
	w.t.Helper()
	cp := &kamajiv1alpha1.TenantControlPlane{Namespace: w.namespace, Name: name}
	cp.Spec.DataStore = w.namespace
	cp.Spec.Kubernetes.Version = "v1.34.0"
	cp.Spec.ControlPlane.Service.ServiceType = "ClusterIP"
	cp.Spec.NetworkProfile = &kamajiv1alpha1.NetworkProfile{}
	require.NoError(w.t, w.r.Create(w.t.Context(), cp))
	cp.Status.Certificates.CA.SecretName = name + "-ca"
	cp.Status.Certificates.SA.SecretName = name + "-sa"
	require.NoError(w.t, w.r.Status().Update(w.t.Context(), cp))
	for _, suffix := range secrets {
		secret := &corev1.Secret{Namespace: w.namespace, Name: name + "-" + suffix}
		secret.Data = map[string][]byte{"key": []byte(suffix)}
		require.NoError(w.t, w.r.Create(w.t.Context(), secret))
	}
	w.now = cp.CreationTimestamp.Add(time.Second)
}

func (w *fixture) requireKeys(b *backupsv1alpha1.Backup, want string) string {
	w.t.Helper()
	c := meta.FindStatusCondition(b.Status.Conditions, "KeysSealed")
	require.NotNil(w.t, c)
	require.Equal(w.t, want, string(c.Status)+" "+c.Reason, c.Message)
	return c.Message
}

func TestBackupShowsWhetherKeysAreSealed(t *testing.T) {
	w := newFixture(t)
	require.Contains(t, w.requireKeys(w.stored("no-recipient"), "False NoRecipients"), sealing.AnnotationRecipients)
	identity := w.withRecipient()
	w.controlPlane("kube", "ca", "sa")

	w.now = w.now.Add(-time.Hour)
	w.requireKeys(w.stored("before-the-control-plane"), "False NoControlPlanes")
	require.NotContains(t, w.companions, backupstrategy.SecretsSuffix)

	w.now = w.now.Add(time.Hour)
	w.requireKeys(w.stored("sealed"), "True Sealed")
	document, err := sealing.OpenDocument(w.companions[backupstrategy.SecretsSuffix], []age.Identity{identity})
	require.NoError(t, err)
	secrets := document.Items
	require.Equal(t, []sealing.Secret{
		{Namespace: w.namespace, Name: "kube-ca", ControlPlane: "kube", Data: map[string][]byte{"key": []byte("ca")}},
		{Namespace: w.namespace, Name: "kube-sa", ControlPlane: "kube", Data: map[string][]byte{"key": []byte("sa")}},
	}, secrets)
}

func TestMissingSecretAffectsOnlyItsControlPlane(t *testing.T) {
	w := newFixture(t)
	identity := w.withRecipient()
	w.controlPlane("broken", "ca")
	w.controlPlane("complete", "ca", "sa")
	b := w.stored("b")
	document, err := sealing.OpenDocument(w.companions[backupstrategy.SecretsSuffix], []age.Identity{identity})
	require.NoError(t, err)
	secrets := document.Items
	require.Len(t, secrets, 2, "half of the keys of a control plane would look like all of them")
	require.Equal(t, []string{"complete-ca", "complete-sa"}, []string{secrets[0].Name, secrets[1].Name})
	require.Contains(t, w.requireKeys(b, "False KeysMissing"), `Secret "broken-sa"`)
	w.requireState(b, "Stored", "Ready", map[string]string{"Ready": good, "Stored": good})
}

// In a rehearsal, the bucket is that of the production cluster.
func TestNothingIsWrittenForAnImportedBackup(t *testing.T) {
	w := newFixture(t)
	w.withRecipient()
	w.controlPlane("kube", "ca", "sa")
	imported := func(name string) *backupsv1alpha1.Backup {
		b := w.backup(name, verifyOnly)
		b.Labels["cozy-etcd.io/imported"] = "true"
		require.NoError(t, w.r.Update(t.Context(), b))
		_, err := w.reconcile(b)
		require.NoError(t, err)
		return b
	}
	b := imported("without-keys")
	require.Empty(t, w.companions)
	w.requireKeys(b, "False KeysMissing")
	w.companions = map[string][]byte{backupstrategy.SecretsSuffix: []byte("sealed")}
	w.requireKeys(imported("with-keys"), "True Sealed")
}
