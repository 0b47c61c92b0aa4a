package restorejob

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// The messages mention the queue, because after a large outage many unrelated restores wait for each other.
	verifyingMessage = "fetching and verifying the snapshot; restores of all tenants do this one at a time"
	stagingMessage   = "staging a copy of the snapshot; restores of all tenants do this one at a time"
	queuedNote       = "; another restore unpacks its snapshot first. This wait does not count against the deadline"
	// minRecordedWait is how much waiting is saved at a time, and so the most that a crash can lose.
	minRecordedWait = 30 * time.Second
)

// recordWaitRules save the time that background steps have waited for scratch space.
var recordWaitRules = []rule{
	{Name: "RecordWait",
		When: func(s state.Observed) bool { return s.Checkpoint.UnsavedWait >= minRecordedWait },
		Then: func(state.Observed) decision {
			return persist("RecordWait", (*reconcileContext).recordWait, backupsv1alpha1.ReasonProving,
				"recording how long the restore has waited for scratch space")
		}},
}

// verifyRules download and verify the snapshot in the background, and compare it with the live keys.
var verifyRules = backgroundRules("AwaitVerification", "VerifySnapshot",
	func(s state.Observed) bool { return !s.Gates.Verified },
	(*reconcileContext).verifySnapshot, backupsv1alpha1.ReasonProving, func(state.Observed) string { return verifyingMessage })

// recordWait saves how long the restore has waited for other restores, which extends its deadline.
func (rc *reconcileContext) recordWait(ctx context.Context) error {
	waited := rc.State.Checkpoint.UnsavedWait.Truncate(time.Second)
	rc.Checkpoint.WaitedSeconds += int64(waited / time.Second)
	if err := rc.saveCheckpoint(ctx); err != nil {
		return err
	}
	rc.Background.MarkRecorded(rc.Job.UID, waited)
	return nil
}

func (rc *reconcileContext) verifySnapshot(ctx context.Context) error {
	if !replaces(rc.State) {
		return rc.verifySnapshotLive(ctx)
	}
	namespace, owner, source, version := rc.Job.Namespace, string(rc.Job.UID), rc.Checkpoint.Source, rc.Checkpoint.EtcdVersion
	login := loginOf(clusterspec.WithChanges(rc.Checkpoint))
	cluster, unwritten, reviewer := rc.Cluster, rc.Checkpoint.RequireUnmodified, rc.newReviewer()
	return rc.runUntilDeadline(ctx, stepVerify, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		if err := rc.checkCanStage(ctx, namespace, owner, source); err != nil {
			return nil, err
		}
		live := rc.openListing(ctx, cluster)
		defer live.close()
		var objects checkpoint.Review
		p, facts, err := rc.Artifacts.Examine(ctx, namespace, source, login, live.All(ctx), func(file artifact.File, facts artifact.Facts) {
			objects = reviewer.checkObjects(ctx, file, facts.Kubernetes, live.Live)
		})
		p.Minor = cmp.Or(p.Minor, database.MinorOf(version))
		if unwritten {
			p.UnleasedKeys = new(facts.Keys.Keys - facts.LeasedKeys)
		}
		found := report.NewFindings(facts, live.Live)
		if err == nil {
			err = reviewer.review(ctx, facts, found)
			found.Refusal, found.Warnings = cmp.Or(found.Refusal, objects.Refusal), append(found.Warnings, objects.Warnings...)
		}
		return func(cp *checkpoint.Checkpoint) { cp.Verified, cp.Findings = &p, found }, err
	})
}

// loginOf returns how the operator logs in to an EtcdCluster.
func loginOf(cluster map[string]any) verifier.Login {
	certificate, _, _ := unstructured.NestedString(cluster, "spec", "tls", "client", "operatorClientSecretRef", "name")
	_, own, _ := unstructured.NestedFieldNoCopy(cluster, "spec", "tls", "client", "certManager")
	return verifier.Login{SecretName: members.RootSecret(cluster), CertificateSecretName: certificate, OwnCertificate: own}
}

// keyListing lists the keys of one live member. If it ends early, the report says so, and the verification does not fail.
type keyListing struct {
	Live report.Live
	Keys etcd.Keys
}

// openListing connects to the member with the highest revision. It never fails: the report says what is missing.
func (rc *reconcileContext) openListing(ctx context.Context, cluster *unstructured.Unstructured) *keyListing {
	unavailable := func(why string) *keyListing { return &keyListing{Live: report.Live{Error: why}} }
	if cluster == nil {
		return unavailable("there is no live cluster")
	}
	hosts, err := rc.members().MemberHosts(ctx, cluster)
	if err != nil {
		return unavailable(status.Brief(err.Error()))
	}
	answers := rc.members().Statuses(ctx, cluster, hosts)
	best, why := -1, "the cluster has no members"
	for i, a := range answers {
		switch {
		case a.Error != "":
			why = "no member answers; last error: " + a.Error
		case a.ClusterID == members.ClusterID(cluster) && (best < 0 || a.Revision > answers[best].Revision):
			best = i
		}
	}
	if best < 0 {
		return unavailable(why)
	}
	l := &keyListing{}
	config, err := rc.TLS(ctx, cluster)
	if err == nil {
		l.Keys, err = rc.Dialer.DialKeys(members.MemberTarget(hosts[best], config))
	}
	if err != nil {
		return unavailable(status.Brief(err.Error()))
	}
	l.Live.Member, _, _ = strings.Cut(hosts[best], ".")
	return l
}

// listTimeout bounds the listing, since a slow member would block all other restores.
const listTimeout = 3 * time.Minute

// All returns the keys. An error ends the list and is recorded in Live.
func (l *keyListing) All(ctx context.Context) iter.Seq2[[]byte, error] {
	if l.Keys == nil {
		return nil
	}
	return func(yield func([]byte, error) bool) {
		ctx, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		for key, err := range l.Keys.List(ctx) {
			if err != nil {
				l.Live.Error = status.Brief(fmt.Sprintf("the list of live keys ended early: %v", err))
				return
			}
			l.Live.Keys++
			if !yield(key, nil) {
				return
			}
		}
		l.Live.Revision = l.Keys.Revision()
	}
}

func (l *keyListing) close() {
	if l.Keys != nil {
		_ = l.Keys.Close()
	}
}
