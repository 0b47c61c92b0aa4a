package backupstrategy

import (
	"regexp"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

var checksumPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// Artifact validates the status of a completed snapshot and returns it in a Backup's form. The URI must match the
// snapshot's destination, the size must be positive and the checksum a sha256. Otherwise the reason is ArtifactInvalid.
func Artifact(snapshot *etcdv1alpha2.EtcdSnapshot) (backupsv1alpha1.BackupArtifact, error) {
	// A field of the wrong type does not fail the decoding of an object. readable.Problem names that field.
	if problem := readable.Problem(snapshot); problem != "" {
		return badArtifact("EtcdSnapshot %q: %s", snapshot.Name, problem)
	}

	destination, ok := DestinationOf(snapshot.Spec)
	if !ok {
		return badArtifact("EtcdSnapshot %q has no S3 destination", snapshot.Name)
	}

	reported := snapshot.Status.Artifact
	if reported == nil {
		return badArtifact("EtcdSnapshot %q is complete but has no status.artifact, "+
			"so it is unknown whether an object was stored", snapshot.Name)
	}
	if want := destination.URI(snapshot.Name); reported.URI != want {
		return badArtifact("EtcdSnapshot %q: status.artifact.uri is %q, but its destination requires %q",
			snapshot.Name, reported.URI, want)
	}
	if reported.SizeBytes <= 0 {
		return badArtifact("EtcdSnapshot %q: status.artifact.sizeBytes is %d: nothing was stored",
			snapshot.Name, reported.SizeBytes)
	}
	if !checksumPattern.MatchString(reported.Checksum) {
		return badArtifact("EtcdSnapshot %q: status.artifact.checksum is %q, not sha256: and 64 hex digits, "+
			"so the object cannot be verified",
			snapshot.Name, reported.Checksum)
	}
	return backupsv1alpha1.BackupArtifact{
		URI:       reported.URI,
		SizeBytes: reported.SizeBytes,
		Checksum:  reported.Checksum,
	}, nil
}

func badArtifact(format string, args ...any) (backupsv1alpha1.BackupArtifact, error) {
	return backupsv1alpha1.BackupArtifact{}, fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid, format, args...)
}
