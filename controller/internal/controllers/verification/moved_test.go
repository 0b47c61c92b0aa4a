package verification

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// fakeMovedStrategy trusts only the Backup "new", which was taken after the store got a new address.
type fakeMovedStrategy struct{ Sources }

func (s fakeMovedStrategy) Source(ctx context.Context, b *backupsv1alpha1.Backup) (location.Source, error) {
	if b.Name == "new" {
		return s.Sources.Source(ctx, b)
	}
	return location.Source{}, fault.Terminalf(backupsv1alpha1.ReasonDestinationMismatch, "the endpoint differs")
}

func TestAnEditOfTheStrategyHasAllBackupsProbedAtOnce(t *testing.T) {
	f := newFakeBucket(t, "oldest", "old", "new")
	_, err := f.r.probeNamespace(t.Context(), f.request())
	require.NoError(t, err)
	requireAfterEdit := func(sources Sources, stored string) {
		t.Helper()
		f.r.Sources = sources
		clear(f.heads)
		require.Equal(t, []reconcile.Request{f.request()}, f.r.requestAllProbes())
		_, err := f.r.probeNamespace(t.Context(), f.request())
		require.NoError(t, err)
		require.Equal(t, 1, f.heads["new"])
		for _, name := range []string{"oldest", "old"} {
			f.read(f.backups[name])
			f.requireState(f.backups[name], "Stored", "Ready", map[string]string{"Ready": good, "Stored": stored})
		}
	}

	requireAfterEdit(fakeMovedStrategy{f}, "Unknown DestinationMismatch")
	requireAfterEdit(f, good)
}

// fakeFormerDestination trusts all Backups, but only the store of the Backup "new" answers.
type fakeFormerDestination struct{ Sources }

func (s fakeFormerDestination) Source(ctx context.Context, b *backupsv1alpha1.Backup) (location.Source, error) {
	if b.Name == "new" {
		return s.Sources.Source(ctx, b)
	}
	return location.Source{}, fault.Terminalf(backupsv1alpha1.ReasonCredentialsRejected, "the key is unknown")
}

func TestADeclaredDestinationThatFailsIsNoLongerAMismatch(t *testing.T) {
	f := newFakeBucket(t, "old", "new")
	f.r.Sources = fakeMovedStrategy{f}
	f.r.requestAllProbes()
	f.step()

	f.r.Sources = fakeFormerDestination{f}
	f.r.requestAllProbes()
	f.step()
	f.runFor(5 * time.Minute)

	stored := map[string]string{"Ready": good, "Stored": "Unknown CredentialsRejected"}
	f.requireState(f.backups["old"], "Stored", "Ready", stored)
}

// Each probe of a store that does not answer takes long, and delays those of the newest Backup.
func TestOlderBackupsAtADeclaredDestinationThatFailsAreNotRetried(t *testing.T) {
	f := newFakeBucket(t, "oldest", "old", "new")
	f.r.Sources = fakeMovedStrategy{f}
	f.r.requestAllProbes()
	f.step()

	f.r.Sources = fakeFormerDestination{f}
	f.r.requestAllProbes()
	f.step()
	f.runFor(10 * time.Minute)

	stored := map[string]string{"Ready": good, "Stored": "Unknown CredentialsRejected"}
	f.requireState(f.backups["oldest"], "Stored", "Ready", stored)
	f.requireState(f.backups["old"], "Stored", "Ready", stored)
	require.Empty(t, f.r.probeStateOf(f.request().Namespace, 0).failingSince)
}

// fakeConflictingStrategy also stands for the controller of change logs, which writes to a base after the same edit.
type fakeConflictingStrategy struct {
	fakeMovedStrategy
	client client.Client
}

func (s fakeConflictingStrategy) Source(ctx context.Context, b *backupsv1alpha1.Backup) (location.Source, error) {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"example.org/after":%q}}}`, b.ResourceVersion)
	if err := s.client.Patch(ctx, b.DeepCopy(), client.RawPatch(types.MergePatchType, patch)); err != nil {
		return location.Source{}, err
	}
	return s.fakeMovedStrategy.Source(ctx, b)
}

func TestAProbeThatMeetsAConflictIsRepeated(t *testing.T) {
	f := newFakeBucket(t, "old", "new")
	old := f.backups["old"]
	f.r.Sources = fakeConflictingStrategy{fakeMovedStrategy: fakeMovedStrategy{f}, client: f.r.Client}
	f.r.requestAllProbes()
	f.step()
	f.read(old)
	f.requireState(old, "Stored", "Ready", map[string]string{"Ready": good, "Stored": good})

	f.r.Sources = fakeMovedStrategy{f}
	f.runFor(time.Minute)

	f.requireState(old, "Stored", "Ready", map[string]string{"Ready": good, "Stored": "Unknown DestinationMismatch"})
}

func TestOnlyEditsThatMayMoveBackupsCauseProbes(t *testing.T) {
	for annotation, want := range map[string]bool{
		backupstrategy.AnnotationMovedEndpoints:     true,
		backupstrategy.AnnotationFormerDestinations: true,
		"example.org/owner":                         false,
	} {
		edited := &strategyv1alpha1.Etcd{}
		edited.Annotations = map[string]string{annotation: "x"}
		update := event.UpdateEvent{ObjectOld: &strategyv1alpha1.Etcd{}, ObjectNew: edited}
		require.Equal(t, want, locationsMayHaveChanged(update), annotation)
	}

	otherStrategy := backupstrategy.StrategyRef("postgres")
	otherStrategy.Kind = "CNPG"
	for strategy, want := range map[corev1.TypedLocalObjectReference]bool{
		backupstrategy.StrategyRef("s3"): true,
		otherStrategy:                    false,
	} {
		edited := &backupsv1alpha1.BackupClass{}
		edited.Generation++
		edited.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{StrategyRef: strategy}}
		update := event.UpdateEvent{ObjectOld: &backupsv1alpha1.BackupClass{}, ObjectNew: edited}
		require.Equal(t, want, locationsMayHaveChanged(update), strategy.Kind)
	}
}

func TestOneFailedProbeAfterAnEditDoesNotSkipTheOtherBackups(t *testing.T) {
	f := newFakeBucket(t, "unreadable", "old", "new")
	f.errs["unreadable"] = errors.New("503 Service Unavailable")
	f.r.requestAllProbes()

	// In one of these rounds, the unreadable Backup may have its daily turn.
	f.runFor(4 * roundInterval)

	require.Positive(t, f.heads["old"])
}

type fakeDeletedStrategy struct{ Sources }

func (fakeDeletedStrategy) Source(context.Context, *backupsv1alpha1.Backup) (location.Source, error) {
	return location.Source{}, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound, "it no longer exists")
}

func TestAllBackupsOfADeletedStrategyShowIt(t *testing.T) {
	f := newFakeBucket(t, "oldest", "old", "new")
	requireAll := func(stored string) {
		t.Helper()
		for _, backup := range f.backups {
			f.read(backup)
			f.requireState(backup, "Stored", "Ready", map[string]string{"Ready": good, "Stored": stored})
		}
	}

	f.r.Sources = fakeDeletedStrategy{f}
	f.r.requestAllProbes()
	f.step()
	requireAll("Unknown StrategyNotFound")

	// The controller gets no event for a strategy that was recreated while it was down.
	f.r.Sources = f
	f.runFor(2 * roundInterval)
	requireAll(good)
}
