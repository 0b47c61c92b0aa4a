package verification

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

func TestAProbeNoticesAStoreThatHasOnlyTheMetadata(t *testing.T) {
	serve := func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("0123456789"))
	}
	fail := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }
	sendOnlyHeaders := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Range", "bytes 9-9/10")
		w.Header().Set("Content-Length", "1")
		w.WriteHeader(http.StatusPartialContent)
	}
	ignoreRange := func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Range")
		serve(w, r)
	}
	archived := func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>InvalidObjectState</Code></Error>", http.StatusForbidden)
	}
	credentials := fake.NewClientBuilder().WithObjects(&corev1.Secret{
		Namespace: "a", Name: "s3",
		Data: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("id"), "AWS_SECRET_ACCESS_KEY": []byte("secret")},
	}).Build()

	for name, test := range map[string]struct {
		get  http.HandlerFunc
		want finding
	}{
		"the data is there":   {get: serve, want: present},
		"ranges are ignored":  {get: ignoreRange, want: present},
		"it is archived":      {get: archived, want: unreadable},
		"GET fails":           {get: fail, want: unreadable},
		"the body is missing": {get: sendOnlyHeaders, want: unreadable},
	} {
		t.Run(name, func(t *testing.T) {
			var firstGet sync.Once
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodHead {
					serve(w, r)
					return
				}
				firstGet.Do(func() { assert.Equal(t, "bytes=9-", r.Header.Get("Range"), "only one byte is read") })
				test.get(w, r)
			}))
			defer server.Close()
			source := location.Source{
				Endpoint: server.URL, Bucket: "b", Key: "x.db", ForcePathStyle: true, CredentialsSecretName: "s3"}
			r := &Reconciler{Objects: &verifier.Objects{Reader: credentials}}

			err := r.lookForObject(t.Context(), r.Objects, "a", source)
			assert.Equal(t, test.want, findingOf(err), "%v", err)
		})
	}
}

// A Backup can be imported into a namespace in which no job has run yet.
func TestTheFirstCheckCopiesMissingCredentials(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("0123456789"))
	}))
	defer server.Close()
	secrets := fake.NewClientBuilder().Build()
	fakeRefresh := func(ctx context.Context, namespace string, to backupstrategy.Destination) error {
		return secrets.Create(ctx, &corev1.Secret{
			Namespace: namespace, Name: to.CredentialsSecretName,
			Data: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("id"), "AWS_SECRET_ACCESS_KEY": []byte("secret")},
		})
	}
	objects := &verifier.Objects{Reader: secrets}
	rc := &reconcileContext{
		Reconciler: &Reconciler{Objects: objects, UncachedObjects: objects, RefreshCredentials: fakeRefresh},
		backup:     &backupsv1alpha1.Backup{Namespace: "a"},
		source: location.Source{S3Object: backupstrategy.S3Object{
			Endpoint: server.URL, Bucket: "b", Key: "x.db", ForcePathStyle: true, CredentialsSecretName: "s3",
		}},
	}
	rc.source.SizeBytes = 20

	assert.ErrorContains(t, rc.checkStored(t.Context()), "it has 10 bytes", "the check must reach the store")
}
