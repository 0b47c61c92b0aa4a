package backupdeletion

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

// pruneTimeout bounds one attempt to delete a base's segments. The next attempt continues where it ended.
const pruneTimeout = 5 * time.Minute

// ChangeLogs opens the change logs beside a snapshot.
type ChangeLogs interface {
	LogDirectory(ctx context.Context, namespace string, source location.Source) (changelog.Directory, error)
}

func (p *reconcileContext) siblings(ctx context.Context) ([]metav1.PartialObjectMetadata, error) {
	return logstate.Backups(ctx, p.Reader, client.ObjectKey{Namespace: p.backup.Namespace, Name: p.backup.Spec.ApplicationRef.Name})
}

// neededByLog returns what the change log still has to do with the Backup: record it, or audit the next base against it.
func (p *reconcileContext) neededByLog(ctx context.Context) (string, error) {
	now := p.Now()
	if c, ok := logstate.CandidateOf(p.backup); ok && c.Revision > 0 && now.Sub(p.backup.CreationTimestamp.Time) < logstate.Patience {
		return "the change log", nil
	}
	base, ok := logstate.BaseOf(p.backup)
	if !ok {
		return "", nil
	}
	siblings, err := p.siblings(ctx)
	if err != nil {
		return "", err
	}
	const audit = "the audit of the change log up to Backup %q"
	if next, awaits := logstate.AwaitsAudit(p.backup, siblings, now); awaits {
		return fmt.Sprintf(audit, next.Backup), nil
	}
	for _, o := range logstate.Unrecorded(base.LogID, p.backup.Name, siblings, now) {
		if logstate.Undecided(&o, now) {
			return fmt.Sprintf(audit, o.Name), nil
		}
	}
	return "", nil
}

// removeBase deletes the Backup's base record, and the segments that only it needs. It does not rely on the annotation, which an imported
// Backup lacks.
func (p *reconcileContext) removeBase(ctx context.Context) error {
	if p.ChangeLogs == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()
	keys, err := logstate.TrustedKeys(ctx, p.Reader, p.Namespace)
	if err != nil || len(keys) == 0 {
		return err
	}
	state, _, err := logstate.Get(ctx, p.Reader, p.Namespace, p.backup.Namespace, p.backup.Spec.ApplicationRef.Name)
	if err != nil {
		return err
	}
	siblings, err := p.siblings(ctx)
	if err != nil {
		return err
	}
	dir, err := p.ChangeLogs.LogDirectory(ctx, p.backup.Namespace, p.source)
	if err != nil {
		return err
	}
	err = changelog.RemoveBase(ctx, dir, keys, p.backup.Namespace, path.Base(p.source.Key), p.source.Checksum, func(id string) changelog.Use {
		l, known := state.Log(id)
		return changelog.Use{Open: known && l.Cause == "", Pending: len(logstate.Unrecorded(id, p.backup.Name, siblings, p.Now())) > 0}
	})
	if _, annotated := p.backup.Annotations[backupsv1alpha1.AnnotationChangeLog]; !annotated && errors.Is(err, store.ErrForbidden) {
		return nil // without a change log, the credentials need not be able to list
	}
	return err
}
