package world

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// precheckName is the name and UID of the RestoreJob that a precheck assumes.
const precheckName = "precheck"

// ObservePlanned reads the state as a new Replace restore of a running cluster would see it, from a Backup that does not exist yet.
func (t *Tools) ObservePlanned(ctx context.Context, cluster types.NamespacedName, raw *runtime.RawExtension) (*World, error) {
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: precheckName, UID: precheckName}}
	backup := &backupsv1alpha1.Backup{ObjectMeta: job.ObjectMeta}
	backup.Spec.ApplicationRef.Name = cluster.Name
	options, problem := state.ParseOptions(raw, "")
	options.DryRun = true
	f := &state.RequestFacts{Options: problem, Backup: &state.BackupFacts{Phase: backupsv1alpha1.BackupReady, Etcd: true}}
	w := &World{Tools: t, Job: job, Request: &request{Backup: backup, Options: options}, Seen: state.Observed{Now: t.Now(), Request: f}}
	var err error
	if f.Restorable, err = t.RestoreMinors(ctx); err != nil {
		return nil, err
	}
	for _, look := range []func(context.Context) error{w.observeNamespace, w.ObserveCluster, w.ObserveRelease, w.observeSpec} {
		if err := look(ctx); err != nil {
			return nil, err
		}
	}
	if w.Cluster == nil {
		return nil, fmt.Errorf("EtcdCluster %s was deleted meanwhile", cluster)
	}
	return w, nil
}

// UnfitFor returns why a planned restore would be refused once its snapshot has been verified; nil if it would not be.
func (w *World) UnfitFor(ctx context.Context, source location.Source, expected verifier.Verified) (*observed.Problem, error) {
	w.Checkpoint = &checkpoint.Checkpoint{
		Job: checkpoint.Job{Namespace: w.Job.Namespace, Name: w.Job.Name, UID: w.Job.UID}, Application: w.Application(),
		Options: w.Request.Options, Source: source, Proof: &expected, OldUID: w.LiveUID(), Cluster: w.Request.Spec,
	}
	return w.unfit(ctx)
}
