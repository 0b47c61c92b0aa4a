package verifier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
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
func (v *Verifier) fetchAnywhere(ctx context.Context, namespace string, source location.Source, download func(worker.Object) error) error {
	var failures []error
	if source.FromMirror != "" {
		if _, failures = v.fetchFirstCopy(ctx, namespace, source, download); failures == nil {
			return nil
		}
	}
	primary, primaryErr := v.objectWithFreshCredentials(ctx, namespace, source)
	if primaryErr == nil {
		primaryErr = download(primary)
	}
	reason := fault.ReasonOf(primaryErr, "")
	if primaryFailures[reason] == "" || len(source.Copies) == 0 {
		return primaryErr
	}
	if failures != nil {
		return noUsableCopy(primaryErr, failures)
	}
	used, failures := v.fetchFirstCopy(ctx, namespace, source, download)
	if failures != nil {
		return noUsableCopy(primaryErr, failures)
	}
	if notify, ok := ctx.Value(fallbackKey{}).(func(string)); ok {
		notify(fmt.Sprintf("the snapshot comes from BackupMirror %q, because the primary object %s (%s)", used, primaryFailures[reason], reason))
	}
	return nil
}

// fetchFirstCopy downloads the first usable copy and returns the name of its mirror, or else why each one failed.
func (v *Verifier) fetchFirstCopy(
	ctx context.Context, namespace string, source location.Source, download func(worker.Object) error,
) (mirrorName string, failures []error) {
	failures = []error{} // not nil, even without copies
	for _, c := range source.Copies {
		err := v.fetchCopy(ctx, namespace, source, c, download)
		if err == nil {
			return c.Mirror, nil
		}
		failures = append(failures, fmt.Errorf("the copy in BackupMirror %q cannot be used: %w", c.Mirror, err))
	}
	return "", failures
}

// openMirror opens the mirror of a copy. Tenants can edit what a Backup says about a copy, so it must be of their own namespace.
func (v *Verifier) openMirror(ctx context.Context, namespace string, c location.Copy) (*offsite.Mirror, error) {
	if c.Name.Namespace != namespace {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonDestinationMismatch, "%s belongs to another namespace", c.Name)
	}
	return v.Mirrors.Open(ctx, c.Mirror)
}

func bucketOf(m *offsite.Mirror) worker.Bucket {
	return worker.Bucket{Config: m.Config, CABundle: m.CABundle}
}

// inMirror locates a copy, which is enough to read its change log.
func inMirror(m *offsite.Mirror, name mirror.Name, identities []age.Identity) worker.Object {
	return worker.Object{Bucket: bucketOf(m), Key: m.Bucket.Prefix, Copy: &worker.Copy{Name: name, Identities: worker.IdentityFile(identities)}}
}

// copyObject reads the manifest of a copy, so that a worker can download it.
func copyObject(ctx context.Context, m *offsite.Mirror, name mirror.Name, version string) (worker.Object, error) {
	identities, err := m.Identities(ctx)
	if err != nil {
		return worker.Object{}, err
	}
	manifest, err := m.Bucket.Open(ctx, name, version, identities)
	object := inMirror(m, name, identities)
	object.Copy.Data, object.Copy.Snapshot = manifest.Data, manifest.Snapshot
	object.SizeBytes, object.Checksum = manifest.Snapshot.SizeBytes, manifest.Snapshot.Checksum
	return object, err
}

// withKeyAdvice says how to supply a missing private key. It returns any other error unchanged.
func withKeyAdvice(m *offsite.Mirror, err error) error {
	if errors.Is(err, mirror.ErrWrongKey) {
		return fault.Terminalf(backupsv1alpha1.ReasonMirrorKeyRequired, "%w; %s", mirror.ErrWrongKey, m.KeyAdvice())
	}
	return err
}

func (v *Verifier) fetchCopy(
	ctx context.Context, namespace string, source location.Source, c location.Copy, download func(worker.Object) error,
) error {
	m, err := v.openMirror(ctx, namespace, c)
	if err != nil {
		return err
	}
	object, err := copyObject(ctx, m, c.Name, c.ManifestVersion)
	if err != nil {
		return withKeyAdvice(m, err)
	}
	if source.Checksum != "" && !strings.EqualFold(source.Checksum, object.Checksum) {
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactChecksumMismatch,
			"%s is another snapshot than the Backup's, whose checksum is %s", c.Name, source.Checksum)
	}
	object.SizeBytes = source.SizeBytes // it has decided the size of the worker
	return download(object)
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
