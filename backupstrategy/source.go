package backupstrategy

import (
	"encoding/json"
	"strings"

	"k8s.io/utils/ptr"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// RestoreSource is ClaimedObject for callers that need a snapshot of a whole etcd.
func RestoreSource(b *backupsv1alpha1.Backup) (S3Object, error) {
	object, err := ClaimedObject(b)
	if err == nil && object.OnlyPrefix != "" {
		return S3Object{}, backupUnreadable(b,
			"it has only the keys below %q, and cannot stand in for the whole etcd", object.OnlyPrefix)
	}
	return object, err
}

// ClaimedObject returns the object that a Backup refers to. It also reads the Backups of Cozystack's built-in driver.
// The result is untrusted, because tenants can edit Backups: TrustedSource decides whether the object may be read.
//
// The destination comes from status.underlyingResources, or else from spec.driverMetadata. The key comes from the
// artifact's URI if that is in the same bucket, or else from the prefix and the snapshot's name. An underlyingResources
// of unknown kind or version is rejected, because ignoring it could select the wrong object.
func ClaimedObject(b *backupsv1alpha1.Backup) (S3Object, error) {
	if !IsEtcdStrategy(b.Spec.StrategyRef) {
		return S3Object{}, fault.Terminalf(backupsv1alpha1.ReasonStrategyKindUnsupported,
			"Backup %q: spec.strategyRef is kind %q, not the Etcd strategy", b.Name, b.Spec.StrategyRef.Kind)
	}
	// A field of the wrong type does not fail the decoding of an object. readable.Problem names that field.
	if problem := readable.Problem(b); problem != "" {
		return S3Object{}, backupUnreadable(b, "%s", problem)
	}

	d, err := claimedDestination(b)
	if err != nil {
		return S3Object{}, err
	}

	key, err := claimedKey(b, d)
	if err != nil {
		return S3Object{}, err
	}

	object := d.Object(key)
	object.OnlyPrefix = OnlyPrefix(b)
	if artifact := b.Status.Artifact; artifact != nil {
		object.SizeBytes = artifact.SizeBytes
		object.Checksum = artifact.Checksum
	}
	return object, nil
}

// claimedDestination returns the destination that a Backup names, without checking that it may be trusted.
func claimedDestination(b *backupsv1alpha1.Backup) (Destination, error) {
	raw := b.Status.UnderlyingResources
	unset := raw == nil || len(raw.Raw) == 0 || string(raw.Raw) == "null"
	if unset {
		return destinationFromMetadata(b)
	}

	var doc backupsv1alpha1.UnderlyingSnapshot
	if err := json.Unmarshal(raw.Raw, &doc); err != nil {
		return Destination{}, backupUnreadable(b, "status.underlyingResources: %w", err)
	}

	// The kind has to agree with spec.driverMetadata, so an edit of only one of them leaves the Backup unreadable.
	s3 := doc.Destination.S3
	kind := underlyingKind(Destination{Prefix: ptr.Deref(s3, backupsv1alpha1.UnderlyingS3{}).Key}, OnlyPrefix(b))
	knownKind := doc.Kind == kind
	knownVersion := doc.APIVersion == backupsv1alpha1.UnderlyingSnapshotAPIVersion
	if !knownKind || !knownVersion {
		return Destination{}, backupUnreadable(b,
			"status.underlyingResources is %q of %q, but only %q of %q is supported", doc.Kind, doc.APIVersion,
			kind, backupsv1alpha1.UnderlyingSnapshotAPIVersion)
	}

	if s3 == nil || s3.Bucket == "" {
		return Destination{}, backupUnreadable(b, "status.underlyingResources.destination.s3 names no bucket")
	}
	return Destination{
		Endpoint:              s3.Endpoint,
		Bucket:                s3.Bucket,
		Prefix:                s3.Key,
		Region:                s3.Region,
		ForcePathStyle:        s3.ForcePathStyle,
		CredentialsSecretName: s3.CredentialsSecretRef.Name,
	}, nil
}

func destinationFromMetadata(b *backupsv1alpha1.Backup) (Destination, error) {
	m := b.Spec.DriverMetadata
	if m[backupsv1alpha1.MetadataBucket] == "" {
		return Destination{}, backupUnreadable(b,
			"neither status.underlyingResources nor spec.driverMetadata[%q] names a bucket",
			backupsv1alpha1.MetadataBucket)
	}
	return Destination{
		Endpoint:              m[backupsv1alpha1.MetadataEndpoint],
		Bucket:                m[backupsv1alpha1.MetadataBucket],
		Prefix:                m[backupsv1alpha1.MetadataKey],
		Region:                m[backupsv1alpha1.MetadataRegion],
		ForcePathStyle:        m[backupsv1alpha1.MetadataForcePathStyle] == "true",
		CredentialsSecretName: m[backupsv1alpha1.MetadataCredentialsSecretName],
	}, nil
}

// claimedKey returns the key of the object that a Backup names in its claimed destination.
func claimedKey(b *backupsv1alpha1.Backup, d Destination) (string, error) {
	if a := b.Status.Artifact; a != nil {
		if bucket, key, ok := parseURI(a.URI); ok && bucket == d.Bucket {
			return key, nil
		}
	}

	name := b.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
	if name == "" {
		return "", backupUnreadable(b,
			"status.artifact.uri is not in bucket %q, and spec.driverMetadata[%q] is not set: "+
				"the object's key is unknown",
			d.Bucket, backupsv1alpha1.MetadataBackupName)
	}

	d.Prefix = strings.TrimRight(d.Prefix, "/")
	return d.Snapshot(name, OnlyPrefix(b)).Key, nil
}

func backupUnreadable(b *backupsv1alpha1.Backup, format string, args ...any) error {
	return fault.Terminalf(backupsv1alpha1.ReasonBackupUnreadable, "Backup %q: "+format,
		append([]any{b.Name}, args...)...)
}
