package steps

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const verifyingMessage = "fetching and verifying the snapshot"

// MinRecordedWait is how much waiting is saved at a time, and so the most that a crash can lose.
const MinRecordedWait = 30 * time.Second

// RecordWaitRules save the time that background steps have waited for a worker.
var RecordWaitRules = []Rule{
	{Name: "RecordWait",
		When: func(s state.Observed) bool { return s.Checkpoint.UnsavedWait >= MinRecordedWait },
		Then: func(state.Observed) Decision {
			return Persist("RecordWait", recordWait, backupsv1alpha1.ReasonProving,
				"recording how long the restore has waited for a worker")
		}},
}

// VerifyRules download and verify the snapshot in the background, and compare it with the live keys.
var VerifyRules = BackgroundRules("AwaitVerification", "VerifySnapshot",
	func(s state.Observed) bool { return !s.Gates.Verified },
	verifySnapshot, backupsv1alpha1.ReasonProving, func(state.Observed) string { return verifyingMessage })

// recordWait saves how long the restore has waited for other restores, which extends its deadline.
func recordWait(ctx context.Context, rc *Context) error {
	waited := rc.State.Checkpoint.UnsavedWait.Truncate(time.Second)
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

// Reviewer compares a verified snapshot with the current control planes. It runs in the background, on a copy of the checkpoint.
type Reviewer struct {
	*Tools
	Checkpoint checkpoint.Checkpoint
	cluster    *unstructured.Unstructured
}

// NewReviewer returns a Reviewer for this restore.
func (rc *Context) NewReviewer() Reviewer {
	return Reviewer{Tools: rc.Tools, Checkpoint: *rc.Checkpoint, cluster: rc.Cluster.DeepCopy()}
}

// Skip returns the prefixes that the comparison of a live restore leaves out.
func (r Reviewer) Skip(ctx context.Context, facts artifact.Facts) ([]string, error) {
	survey, err := report.ReadSurvey(ctx, r.Finder(), &r.Checkpoint, report.NewFindings(facts, report.Live{}))
	return survey.Skipped(), err
}

// Review adds its verdict to the findings.
func (r Reviewer) Review(ctx context.Context, facts artifact.Facts, found *checkpoint.Findings) error {
	survey, err := report.ReadSurvey(ctx, r.Finder(), &r.Checkpoint, found)
	if err != nil {
		if r.Checkpoint.Live() {
			return err
		}
		// A fault in Kamaji must not block the recovery of a broken etcd.
		found.Warnings = []string{"the control planes, their Nodes and encryption keys were not checked: " + status.Brief(err.Error())}
		return nil
	}
	found.Review = survey.Review(facts)
	if !r.Checkpoint.RequireUnmodified { // otherwise the data stay the same
		r.checkEncryption(ctx, survey, facts, found.LiveMember).AddTo(&found.Review, r.Checkpoint.AllowUnknownEncryptionKeys)
	}
	return nil
}

// checkEncryption finds the encryption keys that the snapshot needs and its API servers lack.
func (r Reviewer) checkEncryption(
	ctx context.Context, s report.Survey, facts artifact.Facts, member string,
) report.Encryption {
	ctx, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()
	live := &liveValues{Reviewer: r, member: member}
	defer live.close()
	var e report.Encryption
	users := s.Users()
	for _, root := range slices.Sorted(maps.Keys(facts.Encryption)) {
		if !s.Writes(root) {
			continue
		}
		to := &e.Unknown
		missing, checked := r.notConfigured(ctx, users[root], facts.Encryption[root])
		if !checked {
			if missing, checked = live.notInUse(ctx, root, facts.Encryption[root]); !checked {
				to = &e.Unchecked
			}
		}
		slices.Sort(missing)
		for _, name := range slices.Compact(missing) {
			to.Add(name + " (" + s.NameOf(root) + ")")
		}
	}
	return e
}

// notConfigured returns the keys that are not in a control plane's EncryptionConfiguration. Checked is false if that cannot be read.
func (r Reviewer) notConfigured(ctx context.Context, controlPlane *kamajiv1alpha1.TenantControlPlane, keys []database.EncryptionKey) (
	missing []string, checked bool,
) {
	if controlPlane == nil {
		return nil, false
	}
	config, err := r.Finder().EncryptionOf(ctx, controlPlane)
	if err != nil {
		log.FromContext(ctx).V(1).Info("comparing encryption keys with live values", "controlPlane", controlPlane.Name, "cause", err)
		return nil, false
	}
	for _, key := range keys {
		if !config.CanDecrypt(key) {
			missing = append(missing, key.Name)
		}
	}
	return missing, true
}

// liveValues reads values from one member of the running etcd. It connects at the first use.
type liveValues struct {
	Reviewer
	member string
	space  etcd.KeySpace
	err    error
}

// notInUse returns the keys that no live value below a root is encrypted with. Checked is false if there are no values to judge by.
func (l *liveValues) notInUse(ctx context.Context, root string, keys []database.EncryptionKey) (missing []string, checked bool) {
	for _, key := range keys {
		if key.Name != database.Identity {
			missing = append(missing, key.Name)
		}
	}
	if len(missing) > 0 && l.space == nil && l.err == nil {
		l.space, l.err = l.DialMember(ctx, l.member)
	}
	// Secrets come first: unless a key was rotated, the first of them ends the search.
	for _, below := range []string{"/" + root + "/secrets", "/" + root} {
		if len(missing) == 0 || l.err != nil {
			break
		}
		for kv, err := range l.space.Range(ctx, []byte(below+"/"), []byte(below+"0")) {
			used := database.EncryptionKeyOf(kv.Value)
			missing, checked, l.err = slices.DeleteFunc(missing, func(name string) bool { return name == used }), true, err
			if len(missing) == 0 || err != nil {
				break
			}
		}
	}
	return missing, checked && l.err == nil
}

func (l *liveValues) close() {
	if l.space != nil {
		_ = l.space.Close()
	}
}

// CheckReview returns why the review of the snapshot refuses the restore, or nil. A live restore repeats the review until its first write,
// because a control plane may be recreated or start to migrate while the safety snapshot is taken.
func (rc *Context) CheckReview(ctx context.Context) (*observed.Problem, error) {
	found := rc.Checkpoint.Findings
	switch {
	case found == nil:
		return nil, nil
	case found.Refusal != nil:
		return (*observed.Problem)(found.Refusal), nil
	case !rc.Checkpoint.Live():
		return nil, nil
	}
	survey, err := report.ReadSurvey(ctx, rc.Finder(), rc.Checkpoint, found)
	if err != nil {
		return nil, err
	}
	if r := survey.Refusal(); r != nil {
		return (*observed.Problem)(r), nil
	}
	uid := survey.NamedUID()
	recreated := uid != "" && found.ControlPlaneUID != "" && uid != found.ControlPlaneUID
	if recreated || slices.ContainsFunc(survey.Skipped(), func(prefix string) bool { return !found.Skips(prefix) }) {
		return &observed.Problem{
			Reason:  backupsv1alpha1.ReasonAborted,
			Message: "a control plane was deleted, recreated or moved after the restore had checked it. Create another RestoreJob",
		}, nil
	}
	return nil, nil
}

// DialMember connects to the keys of a member of the running etcd.
func (r Reviewer) DialMember(ctx context.Context, member string) (etcd.KeySpace, error) {
	noMember := errors.New("no member answers")
	if r.cluster == nil || member == "" {
		return nil, noMember
	}
	hosts, err := r.Members().MemberHosts(ctx, r.cluster)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(hosts, func(host string) bool { return host == member || strings.HasPrefix(host, member+".") })
	if i < 0 {
		return nil, noMember
	}
	return r.KeySync.Dial(ctx, r.Members(), r.cluster, hosts[i])
}
