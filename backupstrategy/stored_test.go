package backupstrategy

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

func TestStoredMovesOfAnEndpointAreFollowed(t *testing.T) {
	raw, err := os.ReadFile("../controller/api/testdata/format-10/strategy.yaml")
	require.NoError(t, err)
	moved := trust()
	moved.Strategy = &strategyv1alpha1.Etcd{}
	require.NoError(t, yaml.UnmarshalStrict(raw, moved.Strategy))

	source, err := TrustedSource(cozystackBackup(), moved)
	require.NoError(t, err)
	require.Equal(t, "https://new.example", source.Endpoint)
}

// The keys are a sample of format 17. Cozystack's driver reads them, so do not update them.
func TestABackupStoresTheTLSSettingsUnderCozystacksKeys(t *testing.T) {
	tls := StoreTLS{CASecretName: "store-ca", CASecretKey: "ca.crt", SkipVerify: true}
	require.Subset(t, cozystackMetadata(Destination{TLS: tls}), map[string]string{
		"etcd.aenix.io/ca-secret-name":           "store-ca",
		"etcd.aenix.io/ca-secret-key":            "ca.crt",
		"etcd.aenix.io/insecure-skip-tls-verify": "true",
	})
}
