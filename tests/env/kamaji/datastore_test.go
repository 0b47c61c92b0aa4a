package kamaji_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

func TestUnusedDataStoreKeepsItsFinalizerWhereSecretsAreNotWatched(t *testing.T) {
	s := start(t, kamaji.Unwatching)
	s.secrets(t)
	ds := s.dataStore(t)
	poll.Until(t, readiness(t, ds, true), waitTimeout, pollInterval)
	require.NoError(t, cl.Delete(t.Context(), ds))
	poll.Until(t, func() error {
		if err := cl.Get(t.Context(), client.ObjectKeyFromObject(ds), ds); err != nil {
			return err
		}
		if ds.DeletionTimestamp.IsZero() || ds.Status.ObservedGeneration != ds.Generation {
			return errors.New("the deletion has not been reconciled")
		}
		return nil
	}, waitTimeout, pollInterval)
	require.Contains(t, ds.Finalizers, kamajiv1alpha1.DataStoreFinalizer)
}
