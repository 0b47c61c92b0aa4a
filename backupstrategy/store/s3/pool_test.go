package s3_test

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
)

func TestStoresOfAPoolShareAConnectionButNotTheirCredentials(t *testing.T) {
	requests := make(chan *http.Request, 2)
	fake := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r
		w.WriteHeader(http.StatusNoContent)
	}))
	defer fake.Close()
	pool := s3.NewPool(nil, 0)
	clients := map[string]bool{}
	for _, tenant := range []string{"a", "b"} {
		s := pool.New(s3.Config{Endpoint: fake.URL, Bucket: tenant, ForcePathStyle: true, AccessKeyID: tenant, SecretAccessKey: "secret"})
		require.NoError(t, s.Delete(t.Context(), "key"))
		r := <-requests
		require.Contains(t, r.Header.Get("Authorization"), "Credential="+tenant+"/")
		clients[r.RemoteAddr] = true
	}
	require.Len(t, clients, 1)
}

func TestWhatOneStoreOfAPoolTrustsIsNotTrustedByAnother(t *testing.T) {
	fake := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
	}))
	defer fake.Close()
	pool := s3.NewPool(nil, 0)
	send := func(c s3.Config) error {
		c.Endpoint, c.Bucket, c.ForcePathStyle, c.MaxAttempts = fake.URL, "b", true, 1
		c.AccessKeyID, c.SecretAccessKey = "id", "secret"
		return pool.New(c).Delete(t.Context(), "key")
	}

	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: fake.Certificate().Raw})
	require.NoError(t, send(s3.Config{ExtraCAs: string(ca)}))
	require.NoError(t, send(s3.Config{SkipVerify: true}))
	withUsersRoots := s3.Config{SkipVerify: true}
	withUsersRoots.RequireRoots(x509.NewCertPool())
	require.Error(t, send(withUsersRoots), "a user's CAs are not ignored")
	require.ErrorContains(t, send(s3.Config{}), "certificate")
}
