package backupmirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// A copy gets copyTimeout, plus a second for each slowestRate bytes of the snapshot. Each request has a much shorter limit of its own.
const (
	copyTimeout = 10 * time.Minute
	slowestRate = 128 << 10
)

var errNotVerified = errors.New("the Backup did not pass its verification")

// Requested returns a Backup that a mirror is ready to copy, and that nothing else will download.
func (r *Reconciler) Requested() (client.ObjectKey, bool) {
	all := r.lanes.all()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if key := all[name].pendingRequest(); key.Name != "" {
			return key, true
		}
	}
	return client.ObjectKey{}, false
}

// Offer takes over the download of a Backup that has passed its verification, and copies it in the background to the mirrors that wait
// for it. It never waits for a mirror. Backup and download are nil if the verification did not pass.
func (r *Reconciler) Offer(key client.ObjectKey, b *backupsv1alpha1.Backup, download *verifier.Download) {
	var copies sync.WaitGroup
	detached := false
	for name, l := range r.lanes.all() {
		started := download != nil && offsite.Waiting(offsite.RecordOf(b, name).State) && l.hold(r.Now())
		if l.answer(key) && !started {
			l.failed(key, errNotVerified, r.Now())
			r.reconciles.send(name)
		}
		if !started {
			continue
		}
		detached = true
		ctx := download.Detach()
		copies.Go(func() {
			if err := r.copyInTurn(ctx, name, l, b, download); err != nil {
				log.FromContext(ctx).Error(err, "cannot copy a Backup yet", "backup", key, "mirror", name)
				l.failed(key, err, r.Now())
			}
			l.release()
			r.reconciles.send(name)
		})
	}
	if !detached {
		download.Close()
		return
	}
	go func() {
		copies.Wait()
		download.Close()
	}()
}

func (r *Reconciler) copyInTurn(ctx context.Context, name string, l *lane, b *backupsv1alpha1.Backup, download *verifier.Download) error {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if !l.available(r.Now()) { // an earlier copy has failed
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, copyTimeout+time.Duration(download.File.Sums.Size/slowestRate)*time.Second)
	defer cancel()
	err := r.copy(limited, name, l, b, download)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx) // not the store's fault
	}
	return err
}

// copy reads the BackupMirror from the API server, so that no copy starts for a recipient that has been removed.
func (r *Reconciler) copy(ctx context.Context, name string, l *lane, b *backupsv1alpha1.Backup, download *verifier.Download) error {
	m := &mirrorv1alpha1.BackupMirror{}
	if err := r.Reader.Get(ctx, client.ObjectKey{Name: name}, m); err != nil {
		return client.IgnoreNotFound(err)
	}
	a, err := r.admit(ctx, m, l, b, download.File.Sums.Checksum())
	if a == nil {
		return err
	}
	keys, err := recovery.Build(ctx, r.Reader, b) // from the cluster, because tenants can write the sealed keys in the primary store
	if err != nil {
		return err
	}
	document, err := json.Marshal(keys.Document)
	if err != nil {
		return fmt.Errorf("encode the recovery document of copy %s: %w", a.name, err)
	}
	file, err := os.Open(download.File.Path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	sums, manifest := download.File.Sums, backupstrategy.NewManifest(b, download.Key, keys.ControlPlanes)
	// A Backup of Cozystack's built-in driver may record neither.
	manifest.Object.SizeBytes, manifest.Object.Checksum = sums.Size, sums.Checksum()
	stored, err := a.open.Bucket.Write(ctx, mirror.Request{
		Name: a.name, Snapshot: file, SizeBytes: sums.Size, Checksum: sums.Checksum(), Backup: manifest, Recovery: document,
		Recipients: a.open.Recipients, Lock: a.open.Protection(r.Now()).Lock, Replace: a.replace,
	})
	if err != nil {
		return storeError{fmt.Errorf("copy Backup %s/%s: %w", b.Namespace, b.Name, err)}
	}
	l.copied(client.ObjectKeyFromObject(b))
	r.maintenances.send(name)
	log.FromContext(ctx).Info("copied a Backup", "backup", client.ObjectKeyFromObject(b), "mirror", name, "copy", stored.Name.String(),
		"bytes", stored.Data.SizeBytes, "missingKeys", keys.Missing)
	if a.replace {
		if err := r.updateStatus(ctx, m, func(s *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions) {
			setDamaged(s, c, stored.Name.String(), nil)
		}); err != nil {
			return err
		}
	}
	return r.setRecord(ctx, b, offsite.Record{Mirror: name, State: mirrorv1alpha1.StateCopied, Stored: stored, MissingKeys: len(keys.Missing)})
}
