package importer

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

func setTemporaryCredentials(t *testing.T, token string) {
	t.Setenv("AWS_ACCESS_KEY_ID", "ASIAIOSFODNN7EXAMPLE")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_SESSION_TOKEN", token)
}

func TestTheBucketIsReadWithTheSessionToken(t *testing.T) {
	setTemporaryCredentials(t, "session")
	// A listing takes a second request, which confirms its end.
	tokens := make(chan string, 2)
	fakeStore := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tokens <- r.Header.Get("X-Amz-Security-Token")
		_, _ = io.WriteString(w, "<ListBucketResult/>")
	}))
	defer fakeStore.Close()

	creds, err := EnvironmentCredentials()
	require.NoError(t, err)
	destination := backupstrategy.Destination{Endpoint: fakeStore.URL, Bucket: "backups", ForcePathStyle: true}
	for _, err := range (&Source{}).Store(destination, "", creds).List(t.Context(), "") {
		require.NoError(t, err)
	}
	require.Equal(t, "session", <-tokens)
}

func TestTemporaryCredentialsNeedTheirToken(t *testing.T) {
	setTemporaryCredentials(t, "")
	_, err := EnvironmentCredentials()
	require.ErrorContains(t, err, "AWS_SESSION_TOKEN is missing")
}

func TestTemporaryCredentialsAreNotWrittenToSecrets(t *testing.T) {
	setTemporaryCredentials(t, "session")
	options := &Options{Class: "class", writeCredentials: true}
	_, err := options.Run(t.Context(), nil)
	require.ErrorContains(t, err, "leave out --write-keys")
}
