package prepare

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/proof"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/blueprint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/record"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/restorereport"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
)

// That others may go first is said, as after a larger failure many restores wait for each other without having a lock in common.
const (
	provingNote   = "fetching and verifying the artifact; restores of all tenants do this one at a time"
	preparingNote = "preparing a copy of the artifact; restores of all tenants do this one at a time"
)

// AwaitProof waits for the proof in the background.
func AwaitProof(state.Seen) step.Decision {
	return step.Wait(RecheckWork, backupsv1alpha1.ReasonProving, provingNote)
}

func prove(state.Seen) step.Decision {
	return step.Shown(step.Do(ActionProve, backupsv1alpha1.ReasonProving, provingNote))
}

func (w Preparing) prove(ctx context.Context) error {
	if !replaces(w.Seen) {
		return w.proveLive(ctx)
	}
	namespace, source, version := w.Job.Namespace, w.Record.Source, w.Record.EtcdVersion
	login := LoginOf(blueprint.Changed(w.Record))
	cluster, unwritten, reviewer := w.Cluster, w.Record.Unwritten, w.newReviewer()
	return w.inBackground(ctx, "Prove", func(ctx context.Context) (func(*record.Record), error) {
		live := w.openListing(ctx, cluster)
		defer live.close()
		p, facts, err := w.Artifacts.Examine(ctx, namespace, source, login, live.All(ctx))
		if p.Minor == "" {
			p.Minor = blueprint.MinorOf(version)
		}
		if unwritten {
			p.UnleasedKeys = new(facts.Keys.Keys - facts.LeasedKeys)
		}
		found := restorereport.Find(facts, live.Live)
		if err == nil {
			err = reviewer.review(ctx, facts, found)
		}
		return func(rec *record.Record) { rec.Proof, rec.Findings = &p, found }, err
	})
}

// LoginOf is how the operator will log in to an EtcdCluster.
func LoginOf(cluster map[string]any) proof.Login {
	certificate, _, _ := unstructured.NestedString(cluster, "spec", "tls", "client", "operatorClientSecretRef", "name")
	_, own, _ := unstructured.NestedFieldNoCopy(cluster, "spec", "tls", "client", "certManager")
	return proof.Login{SecretName: members.RootSecret(cluster), CertificateSecretName: certificate, OwnCertificate: own}
}

// proveLive also compares the values below the prefix.
func (w Preparing) proveLive(ctx context.Context) error {
	order, version, reviewer := w.Order(), w.Record.EtcdVersion, w.newReviewer()
	order.Skip = reviewer.skip
	return w.inBackground(ctx, "Prove", func(ctx context.Context) (func(*record.Record), error) {
		e, err := w.WriteBacks.Examine(ctx, order)
		if err != nil {
			return nil, err
		}
		if e.Proof.Minor == "" {
			e.Proof.Minor = blueprint.MinorOf(version)
		}
		found := restorereport.Find(e.Facts, restorereport.Live{Member: e.Member, Revision: e.Revision})
		found.Scope = &e.Scope
		return func(rec *record.Record) { rec.Proof, rec.Findings = &e.Proof, found }, reviewer.review(ctx, e.Facts, found)
	})
}

func intendPrepare(state.Seen) step.Decision {
	return step.Intend(ActionIntendPrepare, backupsv1alpha1.ReasonPreparing, "asking the members for their revisions")
}

// intendPrepare plans the copy. How far its revision must go is asked of the live members, who vanish with the deletion.
func (w Preparing) intendPrepare(ctx context.Context) error {
	live, quorum, err := w.liveRevisions(ctx)
	if err != nil {
		return err
	}
	rec := w.Record
	rec.Prepared = &record.Prepared{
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

func awaitPrepared(state.Seen) step.Decision {
	return step.Wait(RecheckWork, backupsv1alpha1.ReasonPreparing, preparingNote)
}

func prepare(state.Seen) step.Decision {
	return step.Shown(step.Do(ActionPrepare, backupsv1alpha1.ReasonPreparing, preparingNote))
}

func (w Preparing) prepare(ctx context.Context) error {
	if err := w.Copies().Keep(ctx, w.Record); err != nil {
		return err
	}
	namespace, owner, source, proven, plan := w.Job.Namespace, string(w.Job.UID), w.Record.Source, *w.Record.Proof, *w.Record.Prepared
	if proven.Minor == "" {
		version, _, _ := unstructured.NestedString(w.Record.Cluster, "spec", "version")
		proven.Minor = blueprint.MinorOf(version)
	}
	return w.inBackground(ctx, "Prepare", func(ctx context.Context) (func(*record.Record), error) {
		prepared, err := w.Artifacts.Prepare(ctx, namespace, owner, source, proven, plan)
		return func(rec *record.Record) {
			rec.Prepared = &prepared
			PlanSafety(rec)
		}, err
	})
}

func noteWaiting(state.Seen) step.Decision {
	return step.Intend(ActionNoteWaiting, backupsv1alpha1.ReasonProving, "noting how long the restore has waited for its turn to unpack")
}

// NoteWaiting records how long the restore has waited for others, which does not count against its deadline.
func (w Preparing) NoteWaiting(ctx context.Context) error {
	noted := w.Seen.Record.Unnoted.Truncate(time.Second)
	w.Record.WaitedSeconds += int64(noted / time.Second)
	if err := w.Records.Save(ctx, w.Record); err != nil {
		return err
	}
	w.Background.Noted(w.Job.UID, noted)
	return nil
}

// RecheckWork is a net: the end of a step in the background wakes its job.
const RecheckWork = 10 * time.Second

// inBackground takes a long step further, and records what it found out.
func (w Preparing) inBackground(ctx context.Context, step string, do engine.Work[*record.Record]) error {
	return w.Advance(ctx, step, w.Seen.Deadline().Sub(w.Seen.Now), do)
}
