// Package staging looks after the prepared copies of snapshots in S3. Each holds all data of a tenant, so none may stay for long.
package staging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Artifacts reads and writes the objects of a restore. Terminal faults say what is wrong with them, with the byte or the field.
type Artifacts interface {
	// Prove reads all of the source and checks it.
	Prove(ctx context.Context, namespace string, source location.Source, login verifier.Login) (verifier.Verified, error)
	// Examine proves the source, and compares its live keys with a list, unless that is nil.
	Examine(ctx context.Context, namespace string, source location.Source, login verifier.Login, live iter.Seq2[[]byte, error]) (verifier.Verified, artifact.Facts, error)
	// Prepare makes and stores the planned copy. Owner is the RestoreJob's UID.
	Prepare(ctx context.Context, namespace, owner string, source location.Source, proven verifier.Verified, plan verifier.Prepared) (verifier.Prepared, error)
	// Confirm looks whether a prepared copy is still there and can be read.
	Confirm(ctx context.Context, namespace string, source location.Source, prepared verifier.Prepared) error
	// Takes tells whether an object could be written at the source's key, where none is.
	Takes(ctx context.Context, namespace string, source location.Source) error
	// Discard removes a prepared copy; an absent one is no error.
	Discard(ctx context.Context, namespace, owner string, source location.Source, key string) error
}

// ConfirmTimeout bounds each look whether a prepared copy is there.
const ConfirmTimeout = 10 * time.Second

// discardTimeout bounds one try to remove a prepared copy.
const discardTimeout = 30 * time.Second

// Copies removes the prepared copies that restores have stored. Each holds all data of a tenant, so none may stay for long. A restore removes its own at its end; what
// it cannot remove then is left to the sweep. The records say what there is; the bucket is never listed.
type Copies struct {
	Records   *checkpoint.Store
	Reader    client.Reader // uncached
	Artifacts Artifacts
	// Background is where restores store their copies.
	Background *statemachine.Background[*checkpoint.Checkpoint]
	// Over tells that a RestoreJob has ended and let go of what it did.
	Over   func(*backupsv1alpha1.RestoreJob) bool
	Events events.EventRecorder
	Now    func() time.Time
}

// Keep puts the S3 credentials beside the record, before a copy is stored with them: the tenant's Secret may be gone before the copy can be. Others take their place only
// once they can read a copy, as they may be meant for another store. Where the API server will not take them, a restore goes on all the same.
func (c *Copies) Keep(ctx context.Context, rec *checkpoint.Checkpoint) error {
	secret := &corev1.Secret{}
	err := c.Reader.Get(ctx, types.NamespacedName{Namespace: rec.Job.Namespace, Name: rec.Source.CredentialsSecretName}, secret)
	if err != nil {
		return client.IgnoreNotFound(err) // whoever needs it to go on says so
	}
	theirs := map[string][]byte{}
	for _, key := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		if theirs[key] = secret.Data[key]; backupstrategy.CredentialProblem(theirs[key]) != "" {
			return nil
		}
	}
	kept, err := c.Records.Credentials(ctx, rec)
	if err != nil || maps.EqualFunc(kept, theirs, bytes.Equal) || (kept != nil && !c.readable(ctx, rec)) {
		return err
	}
	err = c.Records.KeepCredentials(ctx, rec, theirs)
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
		log.FromContext(ctx).Error(err, "the prepared copies of a restore can be removed with the tenant's own Secret only", "record", checkpoint.Name(rec.Job.UID))
		return nil
	}
	return err
}

// readable tells that the tenant's Secret opens one of the copies.
func (c *Copies) readable(ctx context.Context, rec *checkpoint.Checkpoint) bool {
	ctx, cancel := context.WithTimeout(ctx, ConfirmTimeout)
	defer cancel()
	for _, p := range rec.Copies() {
		if p.Stored() && c.Artifacts.Confirm(ctx, rec.Job.Namespace, rec.Source, *p) == nil {
			return true
		}
	}
	return false
}

// Remove deletes a copy with the tenant's credentials, or, where these are gone or no longer good, with those that were kept.
func (c *Copies) Remove(ctx context.Context, rec *checkpoint.Checkpoint, key string) error {
	ctx, cancel := context.WithTimeout(ctx, discardTimeout)
	defer cancel()
	owner := string(rec.Job.UID)
	err := c.Artifacts.Discard(ctx, rec.Job.Namespace, owner, rec.Source, key)
	if fault.ClassOf(err) != fault.Terminal {
		return err
	}
	if kept, unread := c.Records.Credentials(ctx, rec); kept == nil {
		return errors.Join(err, unread)
	}
	source := rec.Source
	source.CredentialsSecretName = checkpoint.Name(rec.Job.UID)
	return c.Artifacts.Discard(ctx, c.Records.Namespace, owner, source, key)
}

// LeftNote says which copy is left in the bucket, and why.
func LeftNote(rec *checkpoint.Checkpoint, prepared *verifier.Prepared, err error) string {
	return statemachine.Note(fmt.Sprintf("the prepared copy s3://%s/%s could not be deleted, which is tried again for %d days: %v",
		rec.Source.Bucket, prepared.Key, int(RemovalLimit.Hours()/24), err))
}
