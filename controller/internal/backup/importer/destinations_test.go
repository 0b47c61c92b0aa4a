package importer

import (
	"testing"

	"github.com/stretchr/testify/require"

	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

func TestANamespaceIsAskedForOnlyIfItSelectsTheBucket(t *testing.T) {
	withBucket := func(bucket string) Destinations {
		strategy := &strategyv1alpha1.Etcd{}
		strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
			Endpoint:             "http://store.example",
			Bucket:               bucket,
			Key:                  "{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/",
			CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "keys"},
		}
		return Destinations{Strategy: strategy}
	}

	byNamespace := withBucket("backups-{{ .Application.metadata.namespace }}")
	_, err := byNamespace.Bucket("")
	require.ErrorContains(t, err, "select one with -n")
	destination, err := byNamespace.Bucket("tenant")
	require.NoError(t, err)
	require.Equal(t, "backups-tenant", destination.Bucket)

	byName := withBucket("backups-{{ .Application.metadata.name }}")
	for _, namespace := range []string{"", "tenant"} {
		_, err := byName.Bucket(namespace)
		require.ErrorContains(t, err, "derives the bucket from the etcd's name")
	}
}
