package prepare

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// That others may go first is said, as after a larger failure many restores wait for each other without having a lock in common.
const (
	provingNote   = "fetching and verifying the artifact; restores of all tenants do this one at a time"
	preparingNote = "preparing a copy of the artifact; restores of all tenants do this one at a time"
)

// AwaitProof waits for the proof in the background.
func AwaitProof(state.Observed) step.Decision {
	return step.Wait(RecheckWork, backupsv1alpha1.ReasonProving, provingNote)
}

func prove(state.Observed) step.Decision {
	return step.Shown(step.Do(ActionProve, backupsv1alpha1.ReasonProving, provingNote))
}

func (w Preparing) prove(ctx context.Context) error {
	if !replaces(w.Seen) {
		return w.proveLive(ctx)
	}
	namespace, source, version := w.Job.Namespace, w.Checkpoint.Source, w.Checkpoint.EtcdVersion
	login := LoginOf(clusterspec.Changed(w.Checkpoint))
	cluster, unwritten, reviewer := w.Cluster, w.Checkpoint.Unwritten, w.newReviewer()
	return w.inBackground(ctx, "Prove", func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		live := w.openListing(ctx, cluster)
		defer live.close()
		p, facts, err := w.Artifacts.Examine(ctx, namespace, source, login, live.All(ctx))
		if p.Minor == "" {
			p.Minor = database.MinorOf(version)
		}
		if unwritten {
			p.UnleasedKeys = new(facts.Keys.Keys - facts.LeasedKeys)
		}
		found := report.Find(facts, live.Live)
		if err == nil {
			err = reviewer.review(ctx, facts, found)
		}
		return func(rec *checkpoint.Checkpoint) { rec.Proof, rec.Findings = &p, found }, err
	})
}

// LoginOf is how the operator will log in to an EtcdCluster.
func LoginOf(cluster map[string]any) verifier.Login {
	certificate, _, _ := unstructured.NestedString(cluster, "spec", "tls", "client", "operatorClientSecretRef", "name")
	_, own, _ := unstructured.NestedFieldNoCopy(cluster, "spec", "tls", "client", "certManager")
	return verifier.Login{SecretName: members.RootSecret(cluster), CertificateSecretName: certificate, OwnCertificate: own}
}

// proveLive also compares the values below the prefix.
func (w Preparing) proveLive(ctx context.Context) error {
	order, version, reviewer := w.Order(), w.Checkpoint.EtcdVersion, w.newReviewer()
	order.Skip = reviewer.skip
	return w.inBackground(ctx, "Prove", func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		e, err := w.WriteBacks.Examine(ctx, order)
		if err != nil {
			return nil, err
		}
		if e.Proof.Minor == "" {
			e.Proof.Minor = database.MinorOf(version)
		}
		found := report.Find(e.Facts, report.Live{Member: e.Member, Revision: e.Revision})
		found.Scope = &e.Scope
		return func(rec *checkpoint.Checkpoint) { rec.Proof, rec.Findings = &e.Proof, found }, reviewer.review(ctx, e.Facts, found)
	})
}

func intendPrepare(state.Observed) step.Decision {
	return step.Intend(ActionIntendPrepare, backupsv1alpha1.ReasonPreparing, "asking the members for their revisions")
}

// intendPrepare plans the copy. How far its revision must go is asked of the live members, who vanish with the deletion.
func (w Preparing) intendPrepare(ctx context.Context) error {
	live, quorum, err := w.liveRevisions(ctx)
	if err != nil {
		return err
	}
	rec := w.Checkpoint
	rec.Prepared = &verifier.Prepared{
		Key: artifact.PreparedKey(rec.Source.Key, string(w.Job.UID)),
		Bump: artifact.Bump(artifact.Revisions{
			Snapshot: rec.Proof.Revision, Live: live, HighWater: rec.HighWater, Quorum: quorum,
		}),
	}
	for _, revision := range live {
		rec.Prepared.Live = max(rec.Prepared.Live, revision)
	}
	return w.Records.Save(ctx, rec)
}

func awaitPrepared(state.Observed) step.Decision {
	return step.Wait(RecheckWork, backupsv1alpha1.ReasonPreparing, preparingNote)
}

func prepare(state.Observed) step.Decision {
	return step.Shown(step.Do(ActionPrepare, backupsv1alpha1.ReasonPreparing, preparingNote))
}

func (w Preparing) prepare(ctx context.Context) error {
	if err := w.Copies().Keep(ctx, w.Checkpoint); err != nil {
		return err
	}
	namespace, owner, source, proven, plan := w.Job.Namespace, string(w.Job.UID), w.Checkpoint.Source, *w.Checkpoint.Proof, *w.Checkpoint.Prepared
	if proven.Minor == "" {
		version, _, _ := unstructured.NestedString(w.Checkpoint.Cluster, "spec", "version")
		proven.Minor = database.MinorOf(version)
	}
	return w.inBackground(ctx, "Prepare", func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		prepared, err := w.Artifacts.Prepare(ctx, namespace, owner, source, proven, plan)
		return func(rec *checkpoint.Checkpoint) {
			rec.Prepared = &prepared
			PlanSafety(rec)
		}, err
	})
}

func noteWaiting(state.Observed) step.Decision {
	return step.Intend(ActionNoteWaiting, backupsv1alpha1.ReasonProving, "noting how long the restore has waited for its turn to unpack")
}

// NoteWaiting records how long the restore has waited for others, which does not count against its deadline.
func (w Preparing) NoteWaiting(ctx context.Context) error {
	noted := w.Seen.Checkpoint.Unnoted.Truncate(time.Second)
	w.Checkpoint.WaitedSeconds += int64(noted / time.Second)
	if err := w.Records.Save(ctx, w.Checkpoint); err != nil {
		return err
	}
	w.Background.MarkRecorded(w.Job.UID, noted)
	return nil
}

// RecheckWork is a net: the end of a step in the background wakes its job.
const RecheckWork = 10 * time.Second

// inBackground takes a long step further, and records what it found out.
func (w Preparing) inBackground(ctx context.Context, step string, do statemachine.Work[*checkpoint.Checkpoint]) error {
	return w.Advance(ctx, step, w.Seen.Deadline().Sub(w.Seen.Now), do)
}
