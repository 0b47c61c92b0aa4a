package changelogs

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// newAddress gives the store another address, and points the strategy to it. moves is the strategy's annotation.
func (f *fixture) newAddress(moves func(endpoint string) string) *envs3.Proxy {
	f.Helper()
	proxy, err := envs3.StartProxy(f.env.S3.Endpoint)
	require.NoError(f, err)
	f.Cleanup(proxy.Stop)

	strategy := &strategyv1alpha1.Etcd{}
	require.NoError(f, f.Get(f.Context(), client.ObjectKey{Name: f.key.Namespace}, strategy))
	strategy.Spec.Template.Destination.S3.Endpoint = proxy.Endpoint
	if moves != nil {
		strategy.Annotations = map[string]string{backupstrategy.AnnotationMovedEndpoints: moves(proxy.Endpoint)}
	}
	require.NoError(f, f.Update(f.Context(), strategy))
	return proxy
}

func TestALogIsMaintainedAtTheNewAddressOfItsStore(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	old := f.newAddress(nil)
	f.withBase()
	f.put("/a", "1", "1")
	f.backUp("unrecorded")
	f.flush()
	f.put("/b", "2", "2")
	lostInTheMove := f.flush()
	logID := f.log.Head.LogID

	old.Stop()
	f.newAddress(nil)
	f.setLogs(f.state().End(changelogstate.CauseDestinationChanged))
	f.converge()
	require.Empty(t, f.base("unrecorded").LogID, "the move is not declared yet")

	f.newAddress(func(endpoint string) string { return old.Endpoint + "=" + endpoint })
	f.converge()
	require.Equal(t, logID, f.base("unrecorded").LogID, "a Backup from before the move becomes a base")
	require.Equal(t, changelogstate.AuditPassed, f.base("first").Audit)

	require.NoError(t, f.env.S3.Delete(t.Context(), f.key.Namespace+"/etcd/changelog/"+lostInTheMove))
	_, err := f.r.findHoles(t.Context(), reconcile.Request{NamespacedName: f.key})
	require.NoError(t, err)
	require.Len(t, f.state().Ledger.Holes, 1)

	for _, name := range []string{"first", "unrecorded"} {
		require.NoError(t, f.Delete(t.Context(), &backupsv1alpha1.Backup{ObjectMeta: f.meta(name)}))
	}
	for _, record := range f.stored("bases/") {
		require.NoError(t, f.env.S3.Delete(t.Context(), f.key.Namespace+"/etcd/changelog/"+record))
	}
	require.NotEmpty(t, f.stored(logID))
	f.converge()
	require.Empty(t, f.stored(logID), "a log without a base is deleted")
}

func TestAnAuditWaitsUntilAMoveIsDeclared(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	f.withBase()
	f.put("/a", "1", "1")
	f.backUp("second")
	f.flush()
	_, err := f.r.Reconcile(t.Context(), reconcile.Request{NamespacedName: f.key})
	require.NoError(t, err)

	f.newAddress(nil)
	f.converge()
	require.Empty(t, f.base("first").Audit)
	f.newAddress(func(endpoint string) string { return f.env.S3.Endpoint + "=" + endpoint })
	f.converge()
	require.Equal(t, changelogstate.AuditPassed, f.base("first").Audit)
}

func TestTheMoveOfAnotherStrategyLeavesALogWhereItIsWritten(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	original := &strategyv1alpha1.Etcd{}
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Name: f.key.Namespace}, original))
	const elsewhere = "http://127.0.0.1:1"
	other := &strategyv1alpha1.Etcd{Spec: original.Spec}
	other.Name = "copy-of-" + original.Name
	other.Annotations = map[string]string{backupstrategy.AnnotationMovedEndpoints: f.env.S3.Endpoint + "=" + elsewhere}
	other.Spec.Template.Destination.S3.Endpoint = elsewhere
	class := &backupsv1alpha1.BackupClass{}
	class.Name = other.Name
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{
		Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"},
		StrategyRef: backupstrategy.StrategyRef(other.Name),
	}}
	for _, object := range []client.Object{other, class} {
		require.NoError(t, f.Create(t.Context(), object))
		t.Cleanup(func() { require.NoError(t, f.Delete(context.Background(), object)) })
	}

	f.withBase()
	require.Equal(t, f.log.Head.LogID, f.base("first").LogID)
}

func TestADeclaredMoveHasTheLogsListedAgain(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	f.withBase()
	before := &strategyv1alpha1.Etcd{}
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Name: f.key.Namespace}, before))
	after := before.DeepCopy()
	after.Annotations = map[string]string{"example.org/owner": "platform"}
	require.False(t, storeHasMoved(before, after))

	after.Annotations[backupstrategy.AnnotationMovedEndpoints] = "https://old.example=https://new.example"

	require.True(t, storeHasMoved(before, after))
	require.Contains(t, f.r.requestFullListing(t.Context(), after), reconcile.Request{NamespacedName: f.key})
}

func TestALogIsMaintainedWithTheNewSecretOfItsStrategy(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	f.withBase()
	f.put("/a", "1", "1")
	f.backUp("second")
	f.flush()

	retired := &corev1.Secret{ObjectMeta: f.meta("creds")}
	require.NoError(t, f.Get(t.Context(), client.ObjectKeyFromObject(retired), retired))
	require.NoError(t, f.Create(t.Context(), &corev1.Secret{ObjectMeta: f.meta("rotated"), Data: retired.Data}))
	strategy := &strategyv1alpha1.Etcd{}
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Name: f.key.Namespace}, strategy))
	strategy.Spec.Template.Destination.S3.CredentialsSecretRef.Name = "rotated"
	require.NoError(t, f.Update(t.Context(), strategy))
	require.NoError(t, f.Delete(t.Context(), retired))
	f.converge()

	require.Equal(t, "rotated", f.state().Assignment.Destination.CredentialsSecretName)
	require.Empty(t, f.state().Outdated(), "the log has no gap")
	require.Equal(t, f.log.Head.LogID, f.base("second").LogID)
	require.Equal(t, changelogstate.AuditPassed, f.base("first").Audit)
	_, err := f.r.findHoles(t.Context(), reconcile.Request{NamespacedName: f.key})
	require.NoError(t, err)
	require.Empty(t, f.state().Ledger.Holes)
}
