package verifier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
)

// primaryFailures are the reasons for which a copy can stand in for the primary object, with a short cause for users.
var primaryFailures = map[string]string{
	backupsv1alpha1.ReasonObjectNotFound: "is missing", backupsv1alpha1.ReasonBucketNotFound: "is missing",

	backupsv1alpha1.ReasonArtifactSizeMismatch: "is corrupt", backupsv1alpha1.ReasonArtifactTruncated: "is corrupt",
	backupsv1alpha1.ReasonArtifactChecksumMismatch: "is corrupt", backupsv1alpha1.ReasonArtifactHashMismatch: "is corrupt",
	backupsv1alpha1.ReasonArtifactPacked: "is corrupt", backupsv1alpha1.ReasonObjectChanged: "is corrupt",

	backupsv1alpha1.ReasonObjectForbidden: "cannot be read", backupsv1alpha1.ReasonCredentialsRejected: "cannot be read",
	backupsv1alpha1.ReasonCredentialsSecretInvalid: "cannot be read", backupsv1alpha1.ReasonStoreUnavailable: "cannot be read",
	backupsv1alpha1.ReasonStoreUntrusted: "cannot be read", backupsv1alpha1.ReasonStoreRefused: "cannot be read",
}

type fallbackKey struct{}

// OnFallback returns a context that calls notify when a download first turns to a mirror, with the value for Source.FromMirror.
func OnFallback(ctx context.Context, notify func(note string)) context.Context {
	return context.WithValue(ctx, fallbackKey{}, notify)
}

// fetchAnywhere downloads the primary object, or else one of its copies. Once a restore has used a copy, it tries the copies first.
func (v *Verifier) fetchAnywhere(
	ctx context.Context, namespace string, source location.Source, w *artifact.Workspace,
) (artifact.File, error) {
	var failures []error
	if source.FromMirror != "" {
		var file artifact.File
		if file, _, failures = v.fetchFirstCopy(ctx, namespace, source, w); failures == nil {
			return file, nil
		}
	}
	file, primaryErr := v.fetchPrimary(ctx, namespace, source, w)
	reason := fault.ReasonOf(primaryErr, "")
	if primaryFailures[reason] == "" || len(source.Copies) == 0 {
		return file, primaryErr
	}
	if failures != nil {
		return artifact.File{}, noUsableCopy(primaryErr, failures)
	}
	file, used, failures := v.fetchFirstCopy(ctx, namespace, source, w)
	if failures != nil {
		return artifact.File{}, noUsableCopy(primaryErr, failures)
	}
	if notify, ok := ctx.Value(fallbackKey{}).(func(string)); ok {
		notify(fmt.Sprintf("the snapshot comes from BackupMirror %q, because the primary object %s (%s)", used, primaryFailures[reason], reason))
	}
	return file, nil
}

func (v *Verifier) fetchPrimary(
	ctx context.Context, namespace string, source location.Source, w *artifact.Workspace,
) (artifact.File, error) {
	from, err := v.storeWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return artifact.File{}, err
	}
	return artifact.Fetch(ctx, from, source.Key, artifact.Record{SizeBytes: source.SizeBytes, Checksum: source.Checksum}, w)
}

// fetchFirstCopy returns the first usable copy and the name of its mirror, or else why each one failed.
func (v *Verifier) fetchFirstCopy(
	ctx context.Context, namespace string, source location.Source, w *artifact.Workspace,
) (file artifact.File, mirrorName string, failures []error) {
	failures = []error{} // not nil, even without copies
	for _, c := range source.Copies {
		file, err := v.fetchCopy(ctx, namespace, source, c, w)
		if err == nil {
			return file, c.Mirror, nil
		}
		failures = append(failures, fmt.Errorf("the copy in BackupMirror %q cannot be used: %w", c.Mirror, err))
	}
	return artifact.File{}, "", failures
}

// openMirror opens the mirror of a copy. Tenants can edit what a Backup says about a copy, so it must be of their own namespace.
func (v *Verifier) openMirror(ctx context.Context, namespace string, c location.Copy) (*offsite.Mirror, []age.Identity, error) {
	if c.Name.Namespace != namespace {
		return nil, nil, fault.Terminalf(backupsv1alpha1.ReasonDestinationMismatch, "%s belongs to another namespace", c.Name)
	}
	m, err := v.Mirrors.Open(ctx, c.Mirror)
	if err != nil {
		return nil, nil, err
	}
	identities, err := m.Identities(ctx)
	return m, identities, err
}

// withKeyAdvice says how to supply a missing private key. It returns any other error unchanged.
func withKeyAdvice(m *offsite.Mirror, err error) error {
	if errors.Is(err, mirror.ErrWrongKey) {
		return fault.Terminalf(backupsv1alpha1.ReasonMirrorKeyRequired, "%w; %s", mirror.ErrWrongKey, m.KeyAdvice())
	}
	return err
}

// fetchCopy decrypts a copy into the workspace.
func (v *Verifier) fetchCopy(
	ctx context.Context, namespace string, source location.Source, c location.Copy, w *artifact.Workspace,
) (artifact.File, error) {
	m, identities, err := v.openMirror(ctx, namespace, c)
	if err != nil {
		return artifact.File{}, err
	}
	manifest, err := m.Bucket.Open(ctx, c.Name, c.ManifestVersion, identities)
	if err != nil {
		return artifact.File{}, withKeyAdvice(m, err)
	}
	if source.Checksum != "" && !strings.EqualFold(source.Checksum, manifest.Snapshot.Checksum) {
		return artifact.File{}, fault.Terminalf(backupsv1alpha1.ReasonArtifactChecksumMismatch,
			"%s is another snapshot than the Backup's, whose checksum is %s", c.Name, source.Checksum)
	}
	snapshot := m.Bucket.Read(ctx, manifest, identities)
	defer func() { _ = snapshot.Close() }()
	return artifact.Fetch(ctx, snapshot, c.Name.String(), artifact.Record{SizeBytes: source.SizeBytes, Checksum: source.Checksum}, w)
}

// noUsableCopy reports that neither the primary object nor a copy can be used. Its class and reason are those of the failure that is
// closest to a remedy: an outage is retried, and a missing key can be supplied.
func noUsableCopy(primaryErr error, failures []error) error {
	all := append([]error{primaryErr}, failures...)
	decisive := slices.IndexFunc(all, func(err error) bool { return fault.ClassOf(err) != fault.Terminal })
	if decisive < 0 {
		decisive = max(0, slices.IndexFunc(all, func(err error) bool {
			return fault.ReasonOf(err, "") == backupsv1alpha1.ReasonMirrorKeyRequired
		}))
	}
	messages := make([]string, len(all))
	for i, err := range all {
		messages[i] = err.Error()
	}
	return &fault.Error{
		Class: fault.ClassOf(all[decisive]), Reason: fault.ReasonOf(all[decisive], backupsv1alpha1.ReasonStoreUnavailable),
		Err: errors.New(strings.Join(messages, "; ")),
	}
}
