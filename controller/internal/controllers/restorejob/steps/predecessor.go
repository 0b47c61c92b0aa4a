package steps

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// BeforePredecessorsDeletion returns a sentence that names the last state with the keys below the option fromPrefix, or "" if it finds
// none. The sentence only completes a refusal, so errors are logged.
func (r Reviewer) BeforePredecessorsDeletion(ctx context.Context) string {
	advice, err := r.findPredecessor(ctx)
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot find the state before the deletion of a control plane")
	}
	return advice
}

func (r Reviewer) findPredecessor(ctx context.Context) (string, error) {
	cp := r.Checkpoint
	logs, _, err := logstate.Get(ctx, r.Reader, r.Checkpoints.Namespace, cp.Job.Namespace, cp.Application)
	if err != nil {
		return "", err
	}
	search := resolver{Tools: r.Tools, cp: cp, logs: logs, cluster: r.cluster}
	if point := cp.Source.Log; point != nil {
		at, err := search.beforeDeletion(ctx, cp.Source, changelog.Target{Revision: point.Revision})
		if err != nil {
			return "", err
		}
		if !at.IsZero() {
			return "It was deleted after " + checkpoint.FormatTime(at) + ": set spec.options.recoveryTime to that", nil
		}
	}
	last, err := search.lastBackupOfPredecessor(ctx)
	if err != nil {
		return "", err
	}
	if last == nil {
		return "", nil
	}
	snapshotOnly := fmt.Sprintf("Backup %q of %s is the last that has it", last.Name, checkpoint.FormatTime(last.Spec.TakenAt.Time))
	if _, isBase := logstate.UsableBase(last); !isBase {
		return snapshotOnly, nil
	}
	source, err := r.SourceOf(ctx, last)
	if err != nil {
		return snapshotOnly, err
	}
	at, err := search.beforeDeletion(ctx, source, changelog.Target{Latest: true})
	if at.IsZero() {
		return snapshotOnly, err
	}
	return fmt.Sprintf("It was deleted after %s: restore Backup %q with that as spec.options.recoveryTime",
		checkpoint.FormatTime(at), last.Name), nil
}

// beforeDeletion returns a time just before the predecessor's keys were last deleted in a part of the log, or the zero time. No API server
// deletes the namespace kube-system, so that key disappears only with all others.
func (r resolver) beforeDeletion(ctx context.Context, source location.Source, end changelog.Target) (time.Time, error) {
	key := r.cp.FromPrefix + "namespaces/kube-system"
	deletesKey := func(e changelog.Event) bool { return e.Deleted && string(e.Key) == key }
	var before time.Time
	_, err := r.ChangeLogs.Resolve(ctx, r.cp.Job.Namespace, source, end, r.head, func(revision changelog.Revision) error {
		if !slices.ContainsFunc(revision.Events, deletesKey) {
			return nil
		}
		earliest := revision.Received
		if !revision.NotBefore.IsZero() {
			earliest = revision.NotBefore
		}
		before = earliest.Add(-time.Millisecond)
		return nil
	})
	if err != nil {
		return time.Time{}, err
	}
	return before, nil
}

// lastBackupOfPredecessor returns the newest usable Backup that lists the predecessor before its deletion began, or nil.
func (r resolver) lastBackupOfPredecessor(ctx context.Context) (*backupsv1alpha1.Backup, error) {
	backups, err := r.backups(ctx)
	if err != nil {
		return nil, err
	}
	isPredecessor := func(p backupstrategy.ManifestControlPlane) bool {
		return p.DataStoreSchema == strings.Trim(r.cp.FromPrefix, "/") && !p.Deleting && !p.HalfRestored
	}
	var last *backupsv1alpha1.Backup
	for i := range backups {
		b := &backups[i]
		controlPlanes, _ := backupstrategy.ControlPlanesOf(b)
		if !deletionmark.IsUsable(b) || !slices.ContainsFunc(controlPlanes, isPredecessor) {
			continue
		}
		if last == nil || b.Spec.TakenAt.After(last.Spec.TakenAt.Time) {
			last = b
		}
	}
	return last, nil
}
