package verifier

import (
	"encoding/pem"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

func TestTheControllerVerifiesTheStoreAsTheStrategySays(t *testing.T) {
	front := httptest.NewTLSServer(&s3.Versioned{})
	defer front.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}))
	onlyCA := backupstrategy.StoreTLS{CASecretName: "ca", CASecretKey: "ca.crt"}
	both := backupstrategy.StoreTLS{CASecretName: "ca", CASecretKey: "ca.crt", SkipVerify: true}

	for name, c := range map[string]struct {
		settings      backupstrategy.StoreTLS
		namespace, ca string
		failure       string
	}{
		"no settings":               {namespace: "tenant", ca: ca, failure: "store.caBundle"},
		"the namespace's CA":        {settings: onlyCA, namespace: "tenant", ca: ca},
		"another namespace's CA":    {settings: onlyCA, namespace: "other", ca: ca, failure: `key "ca.crt" of Secret "ca"`},
		"no verification":           {settings: backupstrategy.StoreTLS{SkipVerify: true}, namespace: "other"},
		"both, and no CA":           {settings: both, namespace: "other", ca: ca},
		"both, and an unusable one": {settings: both, namespace: "tenant", ca: "text", failure: "caSecretRef"},
	} {
		t.Run(name, func(t *testing.T) {
			objects, source := objectsOf(t, nil)
			secret := &corev1.Secret{Namespace: c.namespace, Name: "ca", Data: map[string][]byte{"ca.crt": []byte(c.ca)}}
			require.NoError(t, objects.Reader.(client.Client).Create(t.Context(), secret))
			source.Endpoint, source.TLS = front.URL, c.settings

			err := objects.CheckWritable(t.Context(), "tenant", source)
			if c.failure == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.failure)
			}
		})
	}
}
