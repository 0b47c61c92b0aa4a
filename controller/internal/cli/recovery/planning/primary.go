package planning

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// primaryTimeout bounds the first requests to the primary store, which is often reachable only inside the cluster.
const primaryTimeout = 20 * time.Second

// prepareNewerSources sets up what can continue a mirror's change logs in the cluster that wrote them: the primary
// store, and a wait for the mirror.
func (p *Planner) prepareNewerSources(ctx context.Context) error {
	if !p.FromMirror() || p.Rehearse {
		return nil
	}
	mirror := &mirrorv1alpha1.BackupMirror{}
	exists, err := p.GetIfExists(ctx, client.ObjectKey{Name: p.Mirror}, mirror)
	if err != nil {
		return err
	}
	p.mirrorReadOnly = mirror.Spec.ReadOnly
	if exists && !mirror.Spec.ReadOnly && !p.DryRun {
		p.patience = p.Timeout
	}

	// The controller reads the primary store with these keys. A new cluster has none that signed the mirror's logs.
	trusted, err := changelogstate.TrustedKeys(ctx, p.Reader, p.ControllerNamespace)
	if err != nil {
		return err
	}
	keys := changelog.Keys{}
	maps.Copy(keys, trusted)
	maps.Copy(keys, p.SigningKeys)
	for id := range p.LogKeys {
		if _, isTrusted := keys[id]; isTrusted {
			primary := &primaryLogs{planner: p, keys: keys}
			p.primaryLog = primary.open
			break
		}
	}
	return nil
}

// primaryLogs opens the change logs in the primary store. Only their signed objects count, because tenants can write
// that store.
type primaryLogs struct {
	planner *Planner
	keys    changelog.Keys
	// unreachable has the error of each endpoint that has not answered, so that no other etcd waits for it.
	unreachable sync.Map
}

func (l *primaryLogs) open(ctx context.Context, snapshot *importer.Item) (changelog.Log, error) {
	object := snapshot.Object()
	stored, _ := l.unreachable.Load(object.Endpoint)
	if err, failed := stored.(error); failed {
		return changelog.Log{}, err
	}
	bucket, err := l.planner.PrimaryStore(ctx, snapshot.Namespace, object)
	if err != nil {
		return changelog.Log{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, primaryTimeout)
	defer cancel()
	log, err := changelog.Open(ctx, changelog.Beside(bucket, object.Key), l.keys, snapshot.Namespace, object.Checksum)
	if errors.Is(err, store.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w. If it is reachable only inside the cluster, "+
			"forward a port to it and pass --staging-endpoint", err)
		l.unreachable.Store(object.Endpoint, err)
	}
	return log, err
}
