package steps

import (
	"context"
	"errors"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/impact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const verifyingMessage = "fetching and verifying the snapshot"

// MinRecordedWait is how much time of waiting for a worker accumulates before the restore saves it in the checkpoint. A
// crash loses only the time that is not saved yet.
const MinRecordedWait = 30 * time.Second

// RecordWaitRules save the time that background steps have waited for a worker.
var RecordWaitRules = []Rule{
	{
		Name: "RecordWait",
		When: func(s state.Observed) bool { return s.UnsavedWait >= MinRecordedWait },
		Then: func(state.Observed) Decision {
			return Persist("RecordWait", recordWait, backupsv1alpha1.ReasonProving,
				"recording how long the restore has waited for a worker")
		},
	},
}

// VerifyRules download and verify the snapshot in the background, and compare it with the live keys.
var VerifyRules = BackgroundRules(
	"AwaitVerification", "VerifySnapshot",
	func(s state.Observed) bool { return !s.Gates.Verified },
	verifySnapshot,
	backupsv1alpha1.ReasonProving,
	func(state.Observed) string { return verifyingMessage },
)

// recordWait saves how long the restore has waited for other restores, which extends its deadline.
func recordWait(ctx context.Context, rc *Context) error {
	waited := rc.State.UnsavedWait.Truncate(time.Second)
	rc.Checkpoint.WaitedSeconds += int64(waited / time.Second)
	if err := rc.SaveCheckpoint(ctx); err != nil {
		return err
	}
	rc.Background.MarkRecorded(rc.Job.UID, waited)
	return nil
}

func verifySnapshot(ctx context.Context, rc *Context) error { return rc.Method.Verify(ctx, rc) }

// ListTimeout bounds a listing of live keys, since a slow member would hold a worker.
const ListTimeout = 3 * time.Minute

// Reviewer compares a verified snapshot with the current control planes. It runs in the background, on a copy of the
// checkpoint.
//
// Each comparison starts with an impact.Survey. The survey lists Kamaji's TenantControlPlanes through the Finder, and
// matches each of them with its key prefix in the snapshot.
type Reviewer struct {
	*Tools
	Checkpoint checkpoint.Checkpoint
	job        *backupsv1alpha1.RestoreJob
	// cluster is the running EtcdCluster, or nil.
	cluster *unstructured.Unstructured
	restore verifier.Restore
}

// NewReviewer returns a Reviewer for this restore.
func (rc *Context) NewReviewer() Reviewer {
	return Reviewer{
		Tools: rc.Tools, Checkpoint: *rc.Checkpoint, job: rc.Job.DeepCopy(), cluster: rc.Cluster.DeepCopy(), restore: rc.Restore(),
	}
}

// Exceptions returns the control planes that a live restore skips, and those that were recreated since the backup. Only
// a restore of all control planes skips any, such as one that is migrating to another DataStore.
func (r Reviewer) Exceptions(ctx context.Context, facts database.Facts) (keysync.Exceptions, error) {
	// The live keys are compared later. The survey needs only the snapshot's part of the findings.
	var noLiveKeys report.Live
	snapshotFindings := report.NewFindings(facts, noLiveKeys)

	survey, err := impact.ReadSurvey(ctx, r.Finder(), r.job, &r.Checkpoint, snapshotFindings)
	if err != nil {
		return keysync.Exceptions{}, err
	}
	return keysync.Exceptions{Skipped: survey.Skipped(), Recreated: survey.Recreated()}, nil
}

// Review checks the control planes, their networks and their encryption keys against the snapshot, and adds its warnings
// and any refusal to the findings.
func (r Reviewer) Review(
	ctx context.Context, facts database.Facts, networks keysync.Networks, found *checkpoint.Findings,
) error {
	survey, err := impact.ReadSurvey(ctx, r.Finder(), r.job, &r.Checkpoint, found)
	if err != nil {
		// Only this review finds the deleted control planes. The authentication setting is known only with a quorum.
		guardsNeighbors := r.Checkpoint.Guards.Neighbors && found.LiveAuth != nil
		if r.Checkpoint.Live() || guardsNeighbors {
			return err
		}
		// Any other Replace continues, because a fault in Kamaji must not block the recovery of a broken etcd.
		found.Warn("the control planes, their Nodes and encryption keys were not checked: " + status.Brief(err.Error()))
		return nil
	}
	found.DeletedUIDs = r.deletedAmong(ctx, survey.LackingEvidence())
	found.Review = survey.Review(facts)
	survey.RecordUsers(&found.Review)

	// With the option unwritten, the snapshot has the same data as the running etcd. So the API servers need no new
	// encryption keys.
	if r.Checkpoint.RequireUnmodified {
		return nil
	}
	if err := r.checkNetworks(ctx, survey, networks, &found.Review); err != nil {
		return err
	}
	survey.ReviewOverrides(&found.Review)
	survey.WarnAboutParts(&found.Review)
	encryption := r.checkEncryption(ctx, survey, facts, found.LiveMember)
	encryption.AddTo(&found.Review, r.Checkpoint.AllowUnknownEncryptionKeys)
	return nil
}

// checkNetworks compares the network settings that the snapshot shows with those of the control planes that get its data.
func (r Reviewer) checkNetworks(
	ctx context.Context, survey impact.Survey, inSnapshot keysync.Networks, review *checkpoint.Review,
) error {
	err := survey.ReviewNetworks(ctx, r.Uncached, inSnapshot, review)
	if err == nil || r.Checkpoint.Live() {
		return err
	}
	// A fault in Kamaji must not block the recovery of a broken etcd.
	review.Warn("the networks of the control planes were not checked: " + status.Brief(err.Error()))
	return nil
}

// CheckReview returns why the review of the snapshot refuses the restore, or nil.
func (rc *Context) CheckReview(ctx context.Context) (*observed.Problem, error) {
	found := rc.Checkpoint.Findings
	if found == nil {
		return nil, nil
	}
	if found.Refusal != nil {
		return rc.effectiveRefusal(ctx, (*observed.Problem)(found.Refusal))
	}
	if !rc.Checkpoint.Live() {
		return nil, nil
	}

	// A live restore repeats the review until its first write, because a control plane may be recreated or start to
	// migrate while the safety snapshot is taken.
	survey, err := impact.ReadSurvey(ctx, rc.Finder(), rc.Job, rc.Checkpoint, found)
	if err != nil {
		return nil, err
	}
	if refusal := survey.Refusal(); refusal != nil {
		return (*observed.Problem)(refusal), nil
	}
	if controlPlanesChanged(found, survey) {
		return &observed.Problem{
			Reason: backupsv1alpha1.ReasonAborted,
			Message: "a control plane was deleted, recreated or moved after the restore had checked it. " +
				"Create another RestoreJob",
		}, nil
	}
	return nil, nil
}

// effectiveRefusal returns the refusal of the review, or nil if it does not apply now. An unfinished review refuses a
// Replace only while etcd has a quorum, because an etcd that cannot be read must stay restorable.
func (rc *Context) effectiveRefusal(ctx context.Context, refusal *observed.Problem) (*observed.Problem, error) {
	if rc.Checkpoint.Live() || refusal.Reason != backupsv1alpha1.ReasonSelectionUnchecked {
		return refusal, nil
	}
	if rc.Cluster == nil {
		return nil, nil
	}
	if votes, err := rc.CountVoters(ctx); err != nil || !votes.CanServe() {
		return nil, err
	}
	return refusal, nil
}

// controlPlanesChanged reports whether the findings of the review no longer fit the current control planes.
func controlPlanesChanged(found *checkpoint.Findings, current impact.Survey) bool {
	// This UID is that of the control plane in spec.options.controlPlane, if any.
	if found.ControlPlaneUID != "" && !current.KeepsNamed(found.ControlPlaneUID) {
		return true
	}

	// The restore must not write a prefix that it would skip if it were reviewed now.
	for _, prefix := range current.Skipped() {
		if !found.Skips(prefix) {
			return true
		}
	}
	return false
}

// DialMember connects to a member of the running etcd, to read its keys. member is its name or its host name.
func (r Reviewer) DialMember(ctx context.Context, member string) (etcd.KeySpace, error) {
	noMember := errors.New("no member answers")
	if r.cluster == nil || member == "" {
		return nil, noMember
	}

	hosts, err := r.Members().MemberHosts(ctx, r.cluster)
	if err != nil {
		return nil, err
	}
	for _, host := range hosts {
		if host == member || strings.HasPrefix(host, member+".") {
			return r.KeySync.Dial(ctx, r.Members(), r.cluster, host)
		}
	}
	return nil, noMember
}
