package prepare

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const (
	// SafeDistance is half of the slack that a bump has over the live revision.
	SafeDistance = 500_000
	// MaxIdle is how long a safety copy may wait for the deletion once it is ready. It does not count what it takes to make one, so that a large or busy cluster is restored, too:
	// another copy is only taken after a wait, and what follows takes seconds.
	MaxIdle = 2 * time.Minute
)

// overtaken asks the live members what was written since the copies were made, just before the intent to delete: until then, Flux, the fence or the operator may have
// been waited for. Where that is too much for one of them, it is planned anew.
func (w Preparing) overtaken(ctx context.Context) (bool, error) {
	live, quorum, err := w.liveRevisions(ctx)
	if err != nil || len(live) == 0 {
		return false, err
	}
	rec, highest := w.Checkpoint, slices.Max(live)
	switch {
	case highest > rec.Prepared.Revision-SafeDistance: // the cluster may pass the prepared revision before it is deleted
		rec.Prepared = nil
		return true, w.Records.Save(ctx, rec)
	case quorum && Lacks(rec.Safety, highest, w.Now()):
		return true, w.renewSafety(ctx)
	}
	return false, nil
}

// Lacks tells that a safety copy has waited for too long, while the cluster was written to.
func Lacks(s *checkpoint.Safety, live int64, now time.Time) bool {
	return s.Ready() && live > s.Proof.Revision && (s.ReadyAt == nil || now.After(s.ReadyAt.Add(MaxIdle)))
}

// renewSafety plans another safety copy. The Backup of the one before stays, as any Backup does; its prepared copy is replaced.
func (w Preparing) renewSafety(ctx context.Context) error {
	before := w.Checkpoint.Safety
	return w.planSnapshot(ctx, &checkpoint.Safety{
		Renewed: before.Renewed + 1, Snapshot: renewedName(w.Job, before.Renewed+1), Prepared: &verifier.Prepared{Key: before.Prepared.Key},
	})
}

// renewedName is made like the first snapshot's name, of another UID for each.
func renewedName(job metav1.Object, renewed int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", job.GetUID(), renewed))
	return backupstrategy.SnapshotName(&metav1.ObjectMeta{Name: job.GetName(), UID: types.UID(hex.EncodeToString(sum[:]))})
}
