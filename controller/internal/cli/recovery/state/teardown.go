package state

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// teardownTime is how long before Kamaji deletes a cluster's data Cozystack may begin to delete its claims. Its hook
// waits up to five minutes for the disks, and then up to two for the add-ons.
const teardownTime = 10 * time.Minute

// claimsPath follows a control plane's schema in the keys of its claims.
const claimsPath = "/persistentvolumeclaims/"

// teardown is what is known of how Cozystack took an application's cluster apart, before Kamaji deleted its data.
type teardown struct {
	// lastMoment is when the deletion began. It is zero unless the identity in the application's namespace has survived.
	lastMoment time.Time
	// deletesClaims means that the cluster ran on Proxmox, where Cozystack first deletes all its claims.
	deletesClaims bool
}

func (r Reader) readTeardown(ctx context.Context, s *State, cp backupstrategy.ManifestControlPlane) (teardown, error) {
	var t teardown
	if s.request.isOwnEtcd() {
		saved, err := identity.Read(ctx, deps.Uncached{Reader: r.Client}, s.request.Etcd.Namespace, types.UID(cp.UID))
		if err != nil {
			return t, err
		}
		if saved != nil {
			t.lastMoment = saved.LastMoment()
		}
	}

	docs := s.nearbyDocuments()
	document, err := r.documentOf(ctx, s, docs, docs.nearest)
	if stored := FindStoredSpec(document, NameOf(cp)); stored != nil && stored.HelmRelease != nil {
		var values struct{ Substrate string }
		t.deletesClaims = json.Unmarshal(ValuesOf(stored.HelmRelease), &values) == nil && values.Substrate == "proxmox"
	}
	return t, err
}

// readToTeardown reads the change log up to the first effect of a deletion. If that precedes the deletion of the data,
// it moves deletion.Before there, so that no state in between is offered.
func (r Reader) readToTeardown(ctx context.Context, s *State, t teardown, deletion *changelogstate.Deletion) logReading {
	if !t.lastMoment.IsZero() && t.lastMoment.Before(deletion.Before) {
		if reading := r.readToMoment(ctx, s, t.lastMoment); reading.err == nil {
			deletion.Before = t.lastMoment
			return reading
		}
	}

	earliest := Later(deletion.Before.Add(-teardownTime), s.Snapshot.TakenAt)
	var claimDeletedAt time.Time
	reading := r.readToTarget(ctx, s, func(_ *importer.Item, revision changelog.Revision) bool {
		mayBeByCozystack := t.deletesClaims && revision.Received.After(earliest)
		if mayBeByCozystack && deletesClaim(revision, deletion.Schema) {
			claimDeletedAt = revision.Received
			return true
		}
		return revision.Number >= deletion.Revision
	})
	if reading.err == nil && !claimDeletedAt.IsZero() {
		s.Warnf("control plane %s returns as it was before a claim was deleted at %s, "+
			"because that is how Cozystack begins to delete a cluster on Proxmox. For its later writes, use %s",
			s.controlPlane, FormatSecond(claimDeletedAt), s.spell(choiceAt(deletion.Before, deletion.Before)))
		deletion.Before = reading.position.Time
	}
	return reading
}

// readToMoment reads the change log up to a time, in place of the requested target.
func (r Reader) readToMoment(ctx context.Context, s *State, moment time.Time) logReading {
	atMoment := *s
	atMoment.request.Target = changelog.Target{Time: moment}
	reading := r.readToTarget(ctx, &atMoment, nil)
	if reading.err == nil && reading.position.Uncertain {
		s.Warnf("the time of the next change is uncertain, so writes from just before the deletion may be missing")
	}
	return reading
}

// deletesClaim reports whether a revision marks one of a control plane's claims for deletion.
func deletesClaim(revision changelog.Revision, schema backupstrategy.Schema) bool {
	return slices.ContainsFunc(revision.Events, func(event changelog.Event) bool {
		owner, path := changelogstate.SplitKey(event.Key)
		isClaim := string(owner) == string(schema) && bytes.HasPrefix(path, []byte(claimsPath))
		return isClaim && !event.Deleted && kube.IsTerminating(event.Value)
	})
}
