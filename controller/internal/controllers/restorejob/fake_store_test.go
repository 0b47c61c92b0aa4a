package restorejob

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Source implements Sources.
func (f *fixture) Source(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error) {
	if f.sources != nil {
		return f.sources.Source(ctx, backup)
	}
	return f.source, nil
}

func (f *fixture) storeError(verb string) error {
	if f.storeHook != nil {
		return f.storeHook(verb)
	}
	return nil
}

// Verify implements Artifacts.
func (f *fixture) Verify(
	context.Context, verifier.Restore, location.Source, verifier.Login,
) (snapshotinfo.Verified, error) {
	return f.verified, f.storeError("verify")
}

// Stage implements Artifacts.
func (f *fixture) Stage(
	_ context.Context,
	_ verifier.Restore,
	owner string,
	source location.Source,
	verified snapshotinfo.Verified,
	plan snapshotinfo.StagedSnapshot,
) (snapshotinfo.StagedSnapshot, error) {
	if err := f.storeError("stage"); err != nil {
		return plan, err
	}
	if uid, ok := artifact.PreparedFor(plan.Key); !ok || uid != owner || verified.Minor == "" {
		return plan, fmt.Errorf("cannot stage %+v from %+v of etcd %q", plan, source, verified.Minor)
	}
	plan.Revision = verified.Revision + plan.Bump
	f.revisions.Store(plan.Key, plan.Revision)
	f.stored.Store(plan.Key, true)
	return plan, nil
}

// StageTo implements Artifacts. The fake's staged snapshot is its key.
func (f *fixture) StageTo(
	ctx context.Context, _ verifier.Restore, send verifier.Send, _ location.Source,
	verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
) (snapshotinfo.StagedSnapshot, error) {
	plan.Revision = verified.Revision + plan.Bump
	f.revisions.Store(plan.Key, plan.Revision)
	return plan, send(ctx, fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(plan.Key))), func(to io.Writer) error {
		_, err := io.WriteString(to, plan.Key)
		return err
	})
}

// FolderForWriting implements Sources.
func (f *fixture) FolderForWriting(
	_ context.Context, _ string, folder backupstrategy.Destination,
) (backupstrategy.Destination, error) {
	return folder.OfNamespace("00000000-0000-4000-8000-000000000001"), nil
}

// liveWriter holds the runner that writes the keys of live restores.
type liveWriter struct{ keySync *keysync.Runner }

// RestoreMethod implements Sources.
func (f *fixture) RestoreMethod(ctx context.Context, backup *backupsv1alpha1.Backup) (string, error) {
	if f.sources != nil {
		return f.sources.RestoreMethod(ctx, backup)
	}
	return "", nil
}

// BackupRequest implements Sources.
func (f *fixture) BackupRequest(
	ctx context.Context, class, namespace string, application corev1.TypedLocalObjectReference,
) (backupstrategy.BackupRequest, error) {
	return location.Resolver{Client: f.admin, Reader: deps.Uncached{Reader: f.admin}}.BackupRequest(ctx, class, namespace, application)
}

// Examine implements Artifacts.
func (f *fixture) Examine(
	ctx context.Context, restore verifier.Restore, source location.Source, login verifier.Login, review verifier.Review,
) (snapshotinfo.Verified, database.Facts, error) {
	p, err := f.Verify(ctx, restore, source, login)
	facts := f.facts
	facts.Difference = &database.Difference{}
	vanish := &facts.Difference.Vanish
	// This snapshot has no objects to review.
	review(database.Facts{}, nil, func(key []byte) {
		prefix := database.Prefix(key)
		if facts.Prefixes[prefix].Keys == 0 {
			if vanish.Prefixes == nil {
				vanish.Prefixes = map[string]int64{}
			}
			vanish.Keys++
			vanish.Prefixes[prefix]++
		}
	})
	return p, facts, err
}

// CheckExists implements Artifacts.
func (f *fixture) CheckExists(
	ctx context.Context, ns string, source location.Source, staged snapshotinfo.StagedSnapshot,
) error {
	if err := f.storeError("exists"); err != nil {
		return err
	}
	if err := f.login(ctx, ns, source); err != nil {
		return err
	}
	_, stored := f.stored.Load(staged.Key)
	_, uploaded := f.uploaded.Load(staged.Key)
	if !stored && !uploaded {
		return store.Failed("HEAD "+staged.Key, store.ErrNotFound, "")
	}
	return nil
}

// CheckWritable implements Artifacts.
func (f *fixture) CheckWritable(context.Context, string, location.Source) error {
	return f.storeError("writable")
}

func (f *fixture) CheckOperatorCanWrite(context.Context, string, location.Source) error {
	return f.storeError("writable")
}

// Discard implements Artifacts.
func (f *fixture) Discard(ctx context.Context, ns, _ string, source location.Source, key string) error {
	if err := f.storeError("discard"); err != nil {
		return err
	}
	if err := f.login(ctx, ns, source); err != nil {
		return err
	}
	f.stored.Delete(key)
	f.uploaded.Delete(key)
	return nil
}

// Remove implements Artifacts.
func (f *fixture) Remove(ctx context.Context, ns string, source location.Source) error {
	return f.Discard(ctx, ns, "", source, source.Key)
}

// login checks the source's Secret, if the fake store has a password.
func (f *fixture) login(ctx context.Context, ns string, source location.Source) error {
	if f.password == "" {
		return nil
	}
	secret := &corev1.Secret{}
	key := client.ObjectKey{Namespace: ns, Name: source.CredentialsSecretName}
	if err := f.admin.Get(ctx, key, secret); err != nil {
		return fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid, "%w", err)
	}
	if string(secret.Data[etcdv1alpha2.SecretAccessKeyKey]) != f.password {
		return store.Failed("login", store.ErrUnauthorized, "")
	}
	return nil
}

func storeSecret(password string) *corev1.Secret {
	return &corev1.Secret{
		Name: "creds",
		Data: map[string][]byte{
			etcdv1alpha2.AccessKeyIDKey:     []byte("a"),
			etcdv1alpha2.SecretAccessKeyKey: []byte(password),
		},
	}
}

// namespaceReader limits a sweep to the checkpoints of one test, since tests run in parallel.
type namespaceReader struct {
	client.Reader
	ns string
}

// List implements client.Reader.
func (r namespaceReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	return r.Reader.List(ctx, list, append(opts, client.MatchingLabels{checkpoint.LabelNamespace: r.ns})...)
}

func (f *fixture) sweepStaged() {
	f.t.Helper()
	c := f.reconciler().Staging()
	c.Checkpoints.Reader = deps.Uncached{Reader: namespaceReader{f.admin, f.ns}}
	require.NoError(f.t, c.Sweep(f.t.Context()))
}

// savedCredentials returns the credentials saved in the controller's namespace, or nil.
func (f *fixture) savedCredentials() map[string][]byte {
	list := &corev1.SecretList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(controllerNamespace),
		client.MatchingLabels{checkpoint.LabelNamespace: f.ns}))
	if len(list.Items) == 0 {
		return nil
	}
	require.Len(f.t, list.Items, 1)
	return list.Items[0].Data
}

func (f *fixture) storedKeys() []any {
	var keys []any
	f.stored.Range(func(key, _ any) bool { keys = append(keys, key); return true })
	return keys
}

// stagedKeys returns the keys of the staged snapshots that are still stored.
func (f *fixture) stagedKeys() []string {
	var keys []string
	f.stored.Range(func(key, _ any) bool { keys = append(keys, key.(string)); return true })
	slices.Sort(keys)
	return keys
}
