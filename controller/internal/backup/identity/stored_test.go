package identity

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// storedIdentity is a sample of the stored format. It must always open.
const storedIdentity = `{"application": "prod", "uid": "first", "dataStore": "own", "schema": "tenant_prod",
	"release": "release", "values": {"version": "v1.34"},
	"secrets": [{"name": "kubernetes-prod-ca", "type": "Opaque", "data": {"ca.crt": "Y2E="}}],
	"pools": [{"name": "gpu", "values": {"cluster": "prod"}, "deletedAt": "2026-03-01T11:55:00Z"}],
	"retention": {"maxAge": "336h0m0s", "plans": ["nightly"], "next": {"maxAge": "0s"}, "nextSince": "2026-03-01T11:58:00Z"},
	"deletion": {"beganAt": "2026-03-01T12:00:00Z", "expiresAt": "2026-03-15T12:00:00Z", "announcedAt": "2026-03-15T12:00:01Z",
		"returnedAs": "second", "returnedAt": "2026-03-01T12:30:00Z"}}`

// storedDeletion is a sample of a deletion with the fields that the one above lacks.
const storedDeletion = `{"beganAt": "2026-03-01T12:00:00Z", "writerAhead": "5s", "claims": []}`

var deletedAt = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func TestAnIdentityHasItsStoredForm(t *testing.T) {
	secret := &corev1.Secret{Namespace: "tenant", Name: "cozy-etcd-identity-first", Type: "cozy-etcd.io/identity"}
	secret.Data = map[string][]byte{"identity.json": []byte(storedIdentity)}
	c := fake.NewClientBuilder().WithObjects(secret).Build()

	identity, err := Read(t.Context(), deps.Uncached{Reader: c}, "tenant", "first")
	require.NoError(t, err)
	require.Equal(t, deletedAt.Add(2*time.Second), identity.LastMoment())
	require.Len(t, identity.ReturningPools(), 1)

	require.NoError(t, Write(t.Context(), c, identity))
	require.NoError(t, c.Get(t.Context(), client.ObjectKeyFromObject(secret), secret))
	require.JSONEq(t, storedIdentity, string(secret.Data["identity.json"]))
}

func TestADeletionHasItsStoredForm(t *testing.T) {
	identity := &Identity{}
	require.NoError(t, json.Unmarshal([]byte(storedDeletion), &identity.Deletion))
	require.Equal(t, deletedAt.Add(7*time.Second), identity.LastMoment())
	require.NotNil(t, identity.Deletion.Claims, "a namespace without claims is not one whose claims are unknown")

	written, err := json.Marshal(identity.Deletion)
	require.NoError(t, err)
	require.JSONEq(t, storedDeletion, string(written))
}

func TestTheAnnotationsOfADeletedApplicationHaveTheirStoredForm(t *testing.T) {
	backup := &metav1.ObjectMeta{Annotations: map[string]string{
		"cozy-etcd.io/deleted-at":  "2026-03-01T12:00:00Z",
		"cozy-etcd.io/expires-at":  "2026-03-15T12:00:00Z",
		"cozy-etcd.io/returned-as": "second",
		"cozy-etcd.io/replaced":    "true",
		"cozy-etcd.io/log-expired": "true",
	}}
	deleted, _ := backupsv1alpha1.DeletedOf(backup)
	require.Equal(t, backupsv1alpha1.Deleted{
		At: deletedAt, ExpiresAt: deletedAt.AddDate(0, 0, 14), ReturnedAs: "second", Replaced: true, LogExpired: true,
	}, deleted)

	backup.Annotations["cozy-etcd.io/deleted-at"] = "unknown"
	deleted, isDeleted := backupsv1alpha1.DeletedOf(backup)
	require.True(t, isDeleted)
	require.Equal(t, backupsv1alpha1.Deleted{ReturnedAs: "second", Replaced: true}, deleted, "nothing expires after an unseen deletion")
}
