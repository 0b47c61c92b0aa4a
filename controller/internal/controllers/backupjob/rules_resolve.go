package backupjob

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// resolveRules check the job's name, class, strategy, application and destination.
var resolveRules = []rule{
	statemachine.On("BackupExists", Observed.hasForeignBackup, backupExists),
	statemachine.On("AwaitClass", Observed.classMayAppear, awaitClass),
	statemachine.On("ClassNotFound", resolutionIs(ClassMissing), classNotFound),
	statemachine.On("NoMatch", resolutionIs(NoEntry), noMatchingEntry),
	statemachine.On("UnsupportedStrategy", resolutionIs(UnsupportedStrategy), strategyUnsupported),
	statemachine.On("AwaitStrategy", Observed.strategyMayAppear, awaitStrategy),
	statemachine.On("StrategyNotFound", resolutionIs(StrategyMissing), strategyNotFound),
	statemachine.On("ApplicationGone", func(s Observed) bool { return s.Application.Gone }, applicationNotFound),
	statemachine.On("DestinationInvalid", func(s Observed) bool { return s.Destination != nil }, destinationInvalid),
}

func resolutionIs(state Resolution) func(Observed) bool {
	return func(s Observed) bool { return s.Resolution.State == state }
}

func (s Observed) classMayAppear() bool {
	return s.Resolution.State == ClassMissing && s.bootstrapping()
}

func (s Observed) strategyMayAppear() bool {
	return s.Resolution.State == StrategyMissing && s.bootstrapping()
}

const backupExistsMessage = "Backup %q already exists for another snapshot, and is never overwritten: " +
	"create a BackupJob with an unused name"

func backupExists(s Observed) Decision {
	return s.keepingObject(decide.Fail(backupsv1alpha1.ReasonBackupExists, backupExistsMessage, s.Backup.Name))
}

func awaitClass(s Observed) Decision {
	return decide.Wait(s.bootstrapEnd().Sub(s.Now), backupsv1alpha1.ReasonWaitingForBackupClass,
		"BackupClass %q does not exist: waiting up to %s from the start", s.Resolution.Class, s.Limits.Bootstrap).
		With(StageResolving)
}

func classNotFound(s Observed) Decision {
	if s.Resolution.InvalidName {
		return decide.Fail(backupsv1alpha1.ReasonBackupClassNotFound,
			"spec.backupClassName: %q is not a valid name: use an existing BackupClass", s.Resolution.Class).
			With(StageResolving)
	}
	return decide.Fail(backupsv1alpha1.ReasonBackupClassNotFound,
		"BackupClass %q did not appear within %s: use an existing one", s.Resolution.Class, s.Limits.Bootstrap).
		With(StageResolving)
}

func noMatchingEntry(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonNoMatchingStrategy, "%s", s.Resolution.Message).With(StageResolving)
}

func strategyUnsupported(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonStrategyKindUnsupported,
		"BackupClass %q maps kind %s to strategy %q, %s, which cannot back up etcd: "+
			"set that entry's strategyRef to kind %s and apiGroup %s, or use another class",
		s.Resolution.Class, backupsv1alpha1.EtcdApplicationKind, s.Resolution.Strategy, s.Resolution.Kind,
		strategyv1alpha1.EtcdKind, strategyv1alpha1.Group).
		With(StageResolving)
}

func awaitStrategy(s Observed) Decision {
	return decide.Wait(s.bootstrapEnd().Sub(s.Now), backupsv1alpha1.ReasonWaitingForStrategy,
		"Etcd strategy %q of BackupClass %q does not exist: waiting up to %s from the start",
		s.Resolution.Strategy, s.Resolution.Class, s.Limits.Bootstrap).
		With(StageResolving)
}

func strategyNotFound(s Observed) Decision {
	if s.Resolution.InvalidName {
		return decide.Fail(backupsv1alpha1.ReasonStrategyNotFound,
			"BackupClass %q: %q is not a valid name: correct the entry's strategyRef.name",
			s.Resolution.Class, s.Resolution.Strategy).
			With(StageResolving)
	}
	return decide.Fail(backupsv1alpha1.ReasonStrategyNotFound,
		"Etcd strategy %q of BackupClass %q did not appear within %s",
		s.Resolution.Strategy, s.Resolution.Class, s.Limits.Bootstrap).
		With(StageResolving)
}

func applicationNotFound(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonApplicationNotFound,
		"spec.applicationRef.name: there is no etcd %q in this namespace", s.Application.Name).
		With(StageResolving).
		WithAction(action{Name: "PruneFailures", Do: (*reconcileContext).pruneFailures})
}

// pruneFailures deletes the Plan's earlier runs that found no etcd either. Its own error must not keep the job from
// failing, so it only logs that.
func (rc *reconcileContext) pruneFailures(ctx context.Context) error {
	foundNoEtcd := func(run *backupsv1alpha1.BackupJob) bool {
		return status.ReadyReason(run.Status.Conditions) == backupsv1alpha1.ReasonApplicationNotFound
	}
	if err := cron.DeleteEarlierFailures(ctx, rc.Common, rc.job, foundNoEtcd); err != nil {
		log.FromContext(ctx).Error(err, "cannot delete the earlier failed runs of the Plan")
	}
	return nil
}

func destinationInvalid(s Observed) Decision {
	return decide.Fail(s.Destination.Reason, "strategy %q: %s", s.Resolution.Strategy, s.Destination.Message).
		With(StageResolving)
}
