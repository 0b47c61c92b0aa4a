package verification

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestARequestedProbeTriesTheCurrentCredentialsAtOnce(t *testing.T) {
	const annotation = "cozy-etcd.io/probe"
	w := newFixture(t)
	b := w.stored("b")
	// The cached credentials still work.
	current := &fixture{}
	var errOfSource error
	w.r.UncachedObjects = current
	w.r.RefreshCredentials = func(context.Context, string, backupstrategy.Destination) error {
		current.existsErr = errOfSource
		return nil
	}
	probe := func(want string) {
		w.annotate(b, annotation, "now")
		_, err := w.reconcile(b)
		require.NoError(t, err)
		w.requireState(b, "Stored", "Ready", map[string]string{"Ready": good, "Stored": want})
		require.NotContains(t, b.Annotations, annotation)
	}

	errOfSource = store.Failed("HEAD", store.ErrUnauthorized, "")
	probe("Unknown CredentialsRejected")
	probe("Unknown CredentialsRejected")
	errOfSource = nil
	probe(good)
}

func TestEachTestRestoreRecordsItsOwnTime(t *testing.T) {
	w := newFixture(t)
	b := w.backup("b", nil)
	_, err := w.reconcile(b)
	require.NoError(t, err)

	for range 2 {
		w.now = w.now.Add(25 * time.Hour)
		w.dequeue(b)
		restorable := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionRestorable)
		require.Equal(t, w.now.Unix(), restorable.LastTransitionTime.Unix())
	}
}
