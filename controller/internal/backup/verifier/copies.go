package verifier

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

const causeMissing = "is missing"

// primaryFailures are the reasons for which a copy in a BackupMirror can stand in for the primary object. The primary
// object is the snapshot in the store of the Backup's strategy. The values describe the cause for users.
var primaryFailures = map[string]string{
	backupsv1alpha1.ReasonObjectNotFound: causeMissing,
	backupsv1alpha1.ReasonBucketNotFound: causeMissing,

	backupsv1alpha1.ReasonArtifactSizeMismatch:     "is corrupt",
	backupsv1alpha1.ReasonArtifactTruncated:        "is corrupt",
	backupsv1alpha1.ReasonArtifactChecksumMismatch: "is corrupt",
	backupsv1alpha1.ReasonArtifactHashMismatch:     "is corrupt",
	backupsv1alpha1.ReasonArtifactPacked:           "is corrupt",
	backupsv1alpha1.ReasonObjectChanged:            "is corrupt",

	backupsv1alpha1.ReasonObjectForbidden:          "cannot be read",
	backupsv1alpha1.ReasonCredentialsRejected:      "cannot be read",
	backupsv1alpha1.ReasonCredentialsSecretInvalid: "cannot be read",
	backupsv1alpha1.ReasonStoreUnavailable:         "cannot be read",
	backupsv1alpha1.ReasonStoreUntrusted:           "cannot be read",
	backupsv1alpha1.ReasonStoreRefused:             "cannot be read",
}

// fetchPrimaryOrCopy calls download with the primary object, and with the copies if the primary object cannot be used.
// Once a restore has used a copy, the copies are tried first.
func (v *Verifier) fetchPrimaryOrCopy(
	ctx context.Context, restore Restore, source location.Source, download func(worker.Object) error,
) error {
	copiesFirst := source.FromMirror != ""
	var copyFailures []error
	if copiesFirst {
		used, failures := v.fetchFirstUsableCopy(ctx, restore.Namespace, source, download)
		if used != nil {
			return nil
		}
		copyFailures = failures
	}

	primaryErr := v.fetchPrimary(ctx, restore.Namespace, source, download)
	if primaryErr == nil {
		return nil
	}
	reason := fault.ReasonOf(primaryErr, "")
	cause := primaryFailures[reason]
	copyCanHelp := cause != "" && len(source.Copies) > 0
	if !copyCanHelp {
		return primaryErr
	}
	if copiesFirst {
		return noUsableCopy(primaryErr, copyFailures)
	}

	used, copyFailures := v.fetchFirstUsableCopy(ctx, restore.Namespace, source, download)
	if used == nil {
		return noUsableCopy(primaryErr, copyFailures)
	}
	if restore.Fallbacks != nil {
		restore.Fallbacks.SnapshotNote = fmt.Sprintf(
			"the snapshot comes from BackupMirror %q, because the primary object %s (%s)",
			used.Mirror, cause, reason)
		restore.Fallbacks.SnapshotMissing = cause == causeMissing
	}
	return nil
}

func (v *Verifier) fetchPrimary(
	ctx context.Context, namespace string, source location.Source, download func(worker.Object) error,
) error {
	primary, err := v.primaryObjectForRestore(ctx, namespace, source)
	if err != nil {
		return err
	}
	return download(primary)
}

// fetchFirstUsableCopy tries the copies in order, and returns the first copy whose download succeeds. If there is no
// such copy, it returns nil and the error of each copy.
func (v *Verifier) fetchFirstUsableCopy(
	ctx context.Context, namespace string, source location.Source, download func(worker.Object) error,
) (used *location.Copy, failures []error) {
	for _, c := range source.Copies {
		err := v.fetchCopy(ctx, namespace, source, c, download)
		if err == nil {
			return &c, nil
		}
		failures = append(failures, fmt.Errorf("the copy in BackupMirror %q cannot be used: %w", c.Mirror, err))
	}
	return nil, failures
}

// fetchCopy calls download with a copy, after checking that it is a copy of the source's snapshot.
func (v *Verifier) fetchCopy(
	ctx context.Context, namespace string, source location.Source, c location.Copy, download func(worker.Object) error,
) error {
	_, object, err := v.openCopy(ctx, namespace, source, c)
	if err != nil {
		return err
	}
	if source.Checksum != "" && !strings.EqualFold(source.Checksum, object.Checksum) {
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactChecksumMismatch,
			"%s is another snapshot than the Backup's, whose checksum is %s", c.Name, source.Checksum)
	}

	// The worker was sized for the size that the Backup records, so the copy has to have that size.
	object.SizeBytes = source.SizeBytes
	return download(object)
}

// openCopy opens the mirror of a copy, and reads the copy's manifest. Tenants can edit what a Backup says about its
// copies, so openCopy refuses the copy of another namespace, and that of an earlier namespace of the same name.
func (v *Verifier) openCopy(
	ctx context.Context, namespace string, source location.Source, c location.Copy,
) (*mirroring.Mirror, worker.Object, error) {
	if c.Name.Namespace != namespace {
		return nil, worker.Object{}, fault.Terminalf(backupsv1alpha1.ReasonDestinationMismatch,
			"%s belongs to another namespace", c.Name)
	}
	m, err := v.Mirrors.Open(ctx, c.Mirror)
	if err != nil {
		return nil, worker.Object{}, err
	}
	object, namespaceUID, err := describeCopy(ctx, m, c.Name, c.ManifestVersion)
	if err != nil {
		return nil, worker.Object{}, withKeyAdvice(m, err)
	}

	readNamespace := func() (metav1.Object, error) {
		owner := &corev1.Namespace{}
		return owner, v.Reader.Get(ctx, client.ObjectKey{Name: namespace}, owner)
	}
	if err := backupstrategy.CheckCopyOwner(source.S3Object, namespaceUID, readNamespace); err != nil {
		return nil, worker.Object{}, err
	}
	return m, object, nil
}

func bucketOf(m *mirroring.Mirror) worker.Bucket {
	return worker.Bucket{Config: m.Config, CABundle: m.CABundle}
}

// describeCopy reads the manifest of a copy, and returns all that a worker needs to download the copy or to read its
// change log. namespaceUID is set for the copy of an encrypted snapshot.
func describeCopy(
	ctx context.Context, m *mirroring.Mirror, name mirror.Name, version string,
) (object worker.Object, namespaceUID string, err error) {
	identities, err := m.Identities(ctx)
	if err != nil {
		return worker.Object{}, "", err
	}
	manifest, err := m.Bucket.Open(ctx, name, version, identities)
	if err != nil {
		return worker.Object{}, "", err
	}

	object = worker.Object{
		Bucket: bucketOf(m),
		Key:    m.Bucket.Prefix,
		Copy:   &worker.Copy{Name: name, Identities: worker.IdentityFile(identities)},
	}
	object.Copy.Data = manifest.Data
	object.Copy.Snapshot = manifest.Snapshot
	object.SizeBytes = manifest.Snapshot.SizeBytes
	object.Checksum = manifest.Snapshot.Checksum
	return object, manifest.Backup.Object.NamespaceUID, nil
}

// withKeyAdvice turns the error for a missing private key into an error that says how to supply the key. It returns any
// other error unchanged.
func withKeyAdvice(m *mirroring.Mirror, err error) error {
	if errors.Is(err, mirror.ErrWrongKey) {
		return fault.Terminalf(backupsv1alpha1.ReasonMirrorKeyRequired, "%w; %s", mirror.ErrWrongKey, m.KeyAdvice())
	}
	return err
}

// noUsableCopy returns the error for a snapshot whose primary object and copies have all failed. The message lists all
// failures. The class and reason come from the failure that is easiest to remedy.
func noUsableCopy(primaryErr error, copyFailures []error) error {
	failures := append([]error{primaryErr}, copyFailures...)
	messages := make([]string, len(failures))
	for i, err := range failures {
		messages[i] = err.Error()
	}

	decisive := easiestToRemedy(failures)
	return &fault.Error{
		Class:  fault.ClassOf(decisive),
		Reason: fault.ReasonOf(decisive, backupsv1alpha1.ReasonStoreUnavailable),
		Err:    errors.New(strings.Join(messages, "; ")),
	}
}

// easiestToRemedy prefers a failure that is retried, such as an outage, and then a missing key, which a user can
// supply. Otherwise it returns the first failure.
func easiestToRemedy(failures []error) error {
	for _, err := range failures {
		if fault.ClassOf(err) != fault.Terminal {
			return err
		}
	}
	for _, err := range failures {
		if fault.ReasonOf(err, "") == backupsv1alpha1.ReasonMirrorKeyRequired {
			return err
		}
	}
	return failures[0]
}
