package replace

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// HashRules save that the members' hashes have differed, and when they were last asked for. They come before the rules
// of a rollback, because the hashes are also compared while that is prepared.
var HashRules = []steps.Rule{
	{
		Name: "RecordHashMismatch",
		When: func(s state.Observed) bool { return s.HashesAsked && s.DifferingHashes() != nil },
		Then: func(s state.Observed) steps.Decision {
			decision := steps.Persist("RecordHashMismatch", recordHashMismatch, backupsv1alpha1.ReasonVerifying,
				"%s", s.Mismatch())
			return decision.With(steps.Detail{Retry: steps.RetryForever})
		},
	},
}

func recordHashMismatch(ctx context.Context, rc *steps.Context) error {
	mismatch := *rc.State.DifferingHashes()
	mismatch.AskedAt = metav1.NewTime(rc.Now())
	rc.Checkpoint.HashMismatch = &mismatch
	return rc.SaveCheckpoint(ctx)
}

// countKeys asks every member for its number of keys, which reads only the member's index. It counts at the revision
// that the cluster started with, which excludes later writes. If that revision is unknown or compacted, it counts at a
// revision that all members have.
func countKeys(ctx context.Context, rc *steps.Context, config *tls.Config) {
	all := rc.State.Members
	cp := rc.Checkpoint
	rc.State.KeysAsked = true
	common := commonRevision(all)
	if common < cp.BootstrapRevision() {
		return // A member that is behind is a mismatch already.
	}
	// Without root's password the counts stay unknown, as after a refused login.
	root, err := rc.Members().AsRoot(ctx, rc.Cluster, members.MemberTarget("", config))
	if err != nil {
		return
	}

	// Without a staged snapshot, the exact revision that the cluster started with is unknown.
	if cp.BootstrapVerified() != nil && cp.Staged.Stored() {
		members.InParallel(len(all), func(i int) {
			keys, err := countAt(ctx, rc, root, all[i].Host, cp.BootstrapRevision())
			all[i].Etcd.Keys = keys
			all[i].Etcd.KeysKnown = err == nil
			if !errors.Is(err, etcd.ErrCompacted) {
				noteCountError(&all[i], err)
			}
		})
	}
	if len(all) == 1 || countedAtStart(rc.State) || !completeAndAnswered(rc.State) {
		return
	}

	members.InParallel(len(all), func(i int) {
		keys, err := countAt(ctx, rc, root, all[i].Host, common)
		all[i].Etcd.CommonKeys = keys
		all[i].Etcd.CommonKeysKnown = err == nil
		noteCountError(&all[i], err)
	})
}

// countAt counts the keys of one member at a revision. It takes the credentials from login.
func countAt(ctx context.Context, rc *steps.Context, login etcd.Target, host string, revision int64) (int64, error) {
	login.Host = host
	var keys int64
	err := members.Call(ctx, rc.Members().Dialer.Dial, login, func(ctx context.Context, reader etcd.Reader) (err error) {
		keys, err = reader.CountKeys(ctx, revision)
		return err
	})
	return keys, err
}

// noteCountError makes the restore ask the member again, unless etcd has refused the credentials.
func noteCountError(member *observed.Member, err error) {
	if err != nil && !etcd.Unauthorized(err) {
		member.Etcd.Error = status.Brief(err.Error())
	}
}

func countedAtStart(s state.Observed) bool {
	return !slices.ContainsFunc(s.Members, func(member observed.Member) bool { return !member.Etcd.KeysKnown })
}

// commonRevision returns the highest revision that all members have.
func commonRevision(all []observed.Member) int64 {
	revision := all[0].Etcd.Revision
	for _, member := range all {
		revision = min(revision, member.Etcd.Revision)
	}
	return revision
}

// fetchHashes asks every member for its hash at a common revision. A timeout only leaves the hash unknown, because
// asking again would block that member's writes again.
func fetchHashes(ctx context.Context, rc *steps.Context, config *tls.Config) {
	all := rc.State.Members
	revision := commonRevision(all)
	rc.State.HashesAsked = true

	hashes := make([]etcd.Hash, len(all))
	members.InParallel(len(all), func(i int) {
		fetch := func(ctx context.Context, reader etcd.Reader) (err error) {
			hashes[i], err = reader.HashKV(ctx, revision)
			return err
		}
		err := members.Call(ctx, rc.Members().Dialer.Dial, members.MemberTarget(all[i].Host, config), fetch)
		all[i].Etcd.Hash = hashes[i].Hash
		all[i].Etcd.HashKnown = err == nil
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			all[i].Etcd.Error = status.Brief(err.Error())
		}
	})

	// Compacted revisions are not hashed, so only the hashes of members with the same compaction can be compared.
	first := slices.IndexFunc(all, func(member observed.Member) bool { return member.Etcd.HashKnown })
	for i := range all {
		if all[i].Etcd.HashKnown && hashes[i].CompactRevision != hashes[first].CompactRevision {
			all[i].Etcd.HashKnown = false
			all[i].Etcd.Error = "it has compacted other revisions than " + all[first].Name
		}
	}
}

// keyCountNote says with what the members' numbers of keys were compared.
func keyCountNote(s state.Observed) string {
	if countedAtStart(s) {
		return ". The number of keys at the start is that of the snapshot"
	}
	uncounted := func(member observed.Member) bool { return !member.Etcd.CommonKeysKnown }
	if slices.ContainsFunc(s.Members, uncounted) {
		return ". The number of keys was not compared"
	}
	return ". The number of keys is the same on all members"
}

// hashNote says whether the hashes of several members were compared.
func hashNote(s state.Observed) string {
	switch {
	case len(s.Members) == 1:
		return ""
	case s.HashesEqual():
		return ". The hashes are equal"
	case s.TooLargeToHash():
		return fmt.Sprintf(". Hashes are not compared above %d MiB", state.MaxHashedBytes>>20)
	}
	return ". The hashes were not compared, because a member took too long"
}
