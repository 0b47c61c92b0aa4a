package replace

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxUncheckedBytes limits the list of control planes in the warning about an unfinished review.
const maxUncheckedBytes = 1000

// verifySnapshot verifies the snapshot in the background. It then reads the keys of the running cluster once, both to
// compare them with the snapshot's, and to review what the restore would do to the control planes and their objects.
// The result and the findings are saved in the checkpoint.
func verifySnapshot(ctx context.Context, rc *steps.Context) error {
	// The background work outlives this reconcile, so its inputs are read first.
	restore := rc.Restore()
	owner := string(rc.Job.UID)
	source := rc.Checkpoint.Source
	etcdVersion := rc.Checkpoint.EtcdVersion
	requireUnmodified := rc.Checkpoint.RequireUnmodified
	login := LoginOf(clusterspec.WithChanges(rc.Checkpoint))
	cluster := rc.Cluster
	job := rc.Job.DeepCopy()
	reviewer := rc.NewReviewer()

	verify := func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		if err := checkCanStage(ctx, rc, restore.Namespace, owner, source); err != nil {
			return nil, err
		}
		listing := openListing(ctx, rc, cluster)
		defer listing.close()

		var objectReview checkpoint.Review
		var deletedNames, machineNodes, notWhole []string
		whole := wholeRoots{}
		var networks keysync.Networks
		vacant := newVacantRoots(reviewer.Checkpoint.Origin)
		review := func(facts database.Facts, snapshot verifier.Keys, addLiveKey func([]byte)) {
			pass := &keysync.ReplacePass{Count: func(key []byte) {
				listing.Live.Keys++
				addLiveKey(key)
				whole.observe(key)
				vacant.observe(key)
			}}
			objectReview = reviewObjects(ctx, reviewer, pass, snapshot, facts.Kubernetes, listing.Live.Member)
			deletedNames, machineNodes = pass.DeletedNames(), pass.MachineNodes
			networks = keysync.NetworksOfRoots(ctx, snapshot, facts.Kubernetes)
			listing.countRest(ctx, pass)
			if listing.Live.Error != "" {
				whole.assumeStarted(reviewer.Checkpoint.Origin)
			}
			notWhole = whole.notWholeIn(ctx, snapshot, facts)
		}
		verified, facts, err := rc.Artifacts.Examine(ctx, restore, source, login, review)
		if err != nil {
			return nil, err
		}
		// If the snapshot does not show its minor version of etcd, the version that the Backup names is used.
		verified.Minor = cmp.Or(verified.Minor, database.MinorOf(etcdVersion))
		if requireUnmodified {
			// Before the deletion, requireUnmodified checks that etcd was not modified. It falls back on this count if
			// etcd has compacted its history by then.
			verified.UnleasedKeys = new(facts.Keys.Keys - facts.LeasedKeys)
		}

		findings := report.NewFindings(facts, listing.Live)
		findings.NotWholeRoots = notWhole
		findings.MachineNodes = machineNodes
		if findings.Deleted != nil {
			findings.Deleted.Names = deletedNames
		}
		if listing.Live.Error == "" {
			findings.VacantRoots = slices.Sorted(maps.Keys(vacant))
		}
		if listing.Keys != nil {
			findings.LiveAuth = liveAuth(ctx, rc, cluster)
		}
		reviewer.Checkpoint.Verified = &verified
		if err := reviewer.Review(ctx, facts, networks, findings); err != nil {
			return nil, err
		}
		findings.Refusal = cmp.Or(findings.Refusal, objectReview.Refusal)
		findings.Warnings = append(findings.Warnings, objectReview.Warnings...)
		announcePurge(job, findings)
		report.LeaveOutPurged(findings, facts)
		findings.Warn(authWarning(&reviewer.Checkpoint, verified.AuthEnabled, findings.LiveAuth))

		return func(cp *checkpoint.Checkpoint) {
			cp.Verified = &verified
			cp.Findings = findings
		}, nil
	}
	return rc.RunUntilDeadline(ctx, steps.StepVerify, verify)
}

// checkCanStage checks that the primary store would accept the staged snapshot. It checks only if the Backup has a copy
// on a mirror, because the verification could then pass while the primary store is down. A mirror cannot hold the
// staged snapshot: the first member can read only plaintext, and has only the tenant's credentials.
func checkCanStage(ctx context.Context, rc *steps.Context, namespace, owner string, source location.Source) error {
	if len(source.Copies) == 0 || source.Private {
		return nil
	}
	source.Key = artifact.PreparedKey(source.Key, owner)
	if err := rc.Artifacts.CheckWritable(ctx, namespace, source); err != nil {
		return fmt.Errorf("the method Replace stages the snapshot in the primary store, "+
			"which must be writable even if a mirror has a copy; "+
			"repair that store, or use the method Live if etcd is running: %w", err)
	}
	return nil
}

// LoginOf returns how the operator logs in to an EtcdCluster.
func LoginOf(cluster map[string]any) verifier.Login {
	secret, _, _ := unstructured.NestedString(cluster, "spec", "tls", "client", "operatorClientSecretRef", "name")
	_, usesCertManager, _ := unstructured.NestedFieldNoCopy(cluster, "spec", "tls", "client", "certManager")
	login := verifier.Login{
		SecretName:            members.RootSecret(cluster),
		CertificateSecretName: secret,
		OwnCertificate:        usesCertManager,
	}

	issuer, _, _ := unstructured.NestedString(cluster,
		"spec", "tls", "client", "certManager", "operatorClientIssuerRef", "name")
	if issuer != "" {
		name, _, _ := unstructured.NestedString(cluster, "metadata", "name")
		login.RequestedName = name + "-operator-client"
	}
	return login
}

// reviewObjects returns what Kubernetes would do to volumes, namespaces and Jobs after the restore. Each root is the
// first path segment of the keys of one Kubernetes cluster in the snapshot. A failed review keeps what it has found,
// and adds a warning. It also adds the refusal SelectionUnchecked, which CheckReview ignores while etcd has no quorum.
// member is empty if no member answers.
func reviewObjects(
	ctx context.Context, reviewer steps.Reviewer, pass *keysync.ReplacePass,
	snapshot verifier.Keys, roots []string, member string,
) checkpoint.Review {
	if reviewer.Checkpoint.RequireUnmodified || len(roots) == 0 {
		return checkpoint.Review{}
	}

	timeout := steps.ListTimeout
	if member != "" {
		// Each read needs a quorum and has its own timeout, so a broken etcd does not use up this time.
		jobTimeout := time.Duration(reviewer.Checkpoint.TimeoutSeconds) * time.Second
		timeout = max(timeout, jobTimeout/3)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var warnings []string
	var liveKeys etcd.KeySpace
	if clusterExists := reviewer.Checkpoint.PreviousUID != ""; clusterExists {
		space, err := reviewer.DialMember(ctx, member)
		if err != nil {
			warnings = append(warnings, objectsNotReviewed("", err))
		} else {
			defer func() { _ = space.Close() }()
			liveKeys = space
		}
	}

	// An empty etcd has no disks to lose.
	acceptsVolumeDeletion := reviewer.Checkpoint.AcceptsVolumeDeletion() || reviewer.Checkpoint.RequireEmpty
	found, unchecked, err := pass.Inspect(ctx, snapshot, liveKeys, roots, acceptsVolumeDeletion)
	if err != nil {
		names := text.Truncate(text.List(unchecked), maxUncheckedBytes)
		warnings = append(warnings, objectsNotReviewed(" below "+names, err))
	}
	if len(warnings) > 0 && found.Refusal == nil && !acceptsVolumeDeletion {
		found.Refusal = selection.RefuseUnchecked(warnings[0])
	}
	warnings = slices.Concat(found.Warnings, warnings)
	return checkpoint.Review{Refusal: found.Refusal, Warnings: checkpoint.PlainWarnings(warnings...)}
}

// objectsNotReviewed returns the warning about a failed review. where is empty if no live key could be read.
func objectsNotReviewed(where string, err error) string {
	return fmt.Sprintf("the volumes, namespaces and Jobs were not checked%s: %s", where, status.Brief(err.Error()))
}

// keyListing lists the keys of one member of the running cluster. If the list is unavailable or ends early, the report
// says so, and the verification does not fail.
type keyListing struct {
	// Live is what the report says about the running cluster.
	Live report.Live
	// Keys is nil if no member could be reached.
	Keys etcd.Keys
}

// openListing connects to the member with the highest revision. It never fails: the listing says what is missing.
func openListing(ctx context.Context, rc *steps.Context, cluster *unstructured.Unstructured) *keyListing {
	if cluster == nil {
		return unavailableListing("there is no live cluster")
	}
	hosts, err := rc.Members().MemberHosts(ctx, cluster)
	if err != nil {
		return unavailableListing(status.Brief(err.Error()))
	}

	answers := rc.Members().Statuses(ctx, cluster, hosts)
	newest := indexOfNewestMember(answers, members.ClusterID(cluster))
	if newest < 0 {
		return unavailableListing(whyNoMemberAnswers(answers))
	}
	host := hosts[newest]

	config, err := rc.TLS(ctx, cluster)
	if err != nil {
		return unavailableListing(status.Brief(err.Error()))
	}
	keys, err := rc.Dialer.DialKeys(members.MemberTarget(host, config))
	if err != nil {
		return unavailableListing(status.Brief(err.Error()))
	}
	memberName, _, _ := strings.Cut(host, ".")
	return &keyListing{Live: report.Live{Member: memberName}, Keys: keys}
}

func unavailableListing(why string) *keyListing { return &keyListing{Live: report.Live{Error: why}} }

// indexOfNewestMember returns the index of the answer with the highest revision in the given cluster, or -1.
func indexOfNewestMember(answers []observed.MemberStatus, clusterID string) int {
	newest := -1
	for i, answer := range answers {
		if answer.Error != "" || answer.ClusterID != clusterID {
			continue
		}
		if newest < 0 || answer.Revision > answers[newest].Revision {
			newest = i
		}
	}
	return newest
}

func whyNoMemberAnswers(answers []observed.MemberStatus) string {
	why := "the cluster has no members"
	for _, answer := range answers {
		if answer.Error != "" {
			why = "no member answers; last error: " + answer.Error
		}
	}
	return why
}

// countRest counts the keys that the review has not read. An error ends the list and is recorded in Live.
func (l *keyListing) countRest(ctx context.Context, pass *keysync.ReplacePass) {
	if l.Keys == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, steps.ListTimeout)
	defer cancel()

	if err := pass.CountRest(ctx, l.Keys); err != nil {
		l.Live.Error = status.Brief(fmt.Sprintf("the list of live keys ended early: %v", err))
		return
	}
	l.Live.Revision = l.Keys.Revision()
}

func (l *keyListing) close() {
	if l.Keys != nil {
		_ = l.Keys.Close()
	}
}
