package backupstrategy

import (
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const uriScheme = "s3://"

// Destination is a folder in S3: where snapshots, change logs or the copies of a mirror are stored. The EtcdSnapshot
// and the Backup use the canonical form that Validate returns. The state of change logs stores it as JSON.
type Destination struct {
	Endpoint string `json:"endpoint"` // scheme://host[:port], without a trailing slash
	Bucket   string `json:"bucket"`
	// Prefix is the key prefix. In canonical form it is empty or ends in exactly one slash.
	Prefix                string   `json:"prefix,omitempty"`
	Region                string   `json:"region,omitempty"`
	ForcePathStyle        bool     `json:"forcePathStyle,omitempty"`
	CredentialsSecretName string   `json:"credentialsSecretName"` // a Secret in the application's namespace
	TLS                   StoreTLS `json:"tls,omitzero"`
	// Private means that the Secrets are in the controller's namespace instead. Only a strategy can say so.
	Private bool `json:"private,omitempty"`
}

// EqualButForSecret reports whether two destinations differ at most in the name of their Secret, and in how the
// store's certificate is verified.
func (d Destination) EqualButForSecret(other Destination) bool {
	d.CredentialsSecretName = other.CredentialsSecretName
	d.Private = other.Private
	return d.EqualButForTLS(other)
}

// EqualButForTLS reports whether two destinations differ at most in how the store's certificate is verified.
func (d Destination) EqualButForTLS(other Destination) bool {
	d.TLS = other.TLS
	return d == other
}

// Object returns an object in the destination's bucket. The key is the full key: the prefix is not added.
func (d Destination) Object(key string) S3Object {
	return S3Object{
		Endpoint:              d.Endpoint,
		Bucket:                d.Bucket,
		Key:                   key,
		Region:                d.Region,
		ForcePathStyle:        d.ForcePathStyle,
		CredentialsSecretName: d.CredentialsSecretName,
		TLS:                   d.TLS,
		Private:               d.Private,
	}
}

// ObjectKey returns the key of a snapshot, exactly as the operator builds it: the prefix, a slash unless the prefix
// ends in one, the snapshot's name and ".db". Nothing else is trimmed. An encrypted folder adds EncryptedSuffix.
func (d Destination) ObjectKey(snapshot string) string {
	return d.snapshotKey(snapshot + SnapshotSuffix)
}

func (d Destination) snapshotKey(file string) string {
	if d.Encrypted() {
		file += EncryptedSuffix
	}
	if d.Prefix == "" || strings.HasSuffix(d.Prefix, "/") {
		return d.Prefix + file
	}
	return d.Prefix + "/" + file
}

// URI returns the URI of a snapshot, as the operator reports it.
func (d Destination) URI(snapshot string) string {
	return uriScheme + d.Bucket + "/" + d.ObjectKey(snapshot)
}

// String describes the destination for messages. It contains no secrets.
func (d Destination) String() string {
	return uriScheme + d.Bucket + "/" + d.Prefix + " at " + d.Endpoint
}

// Location converts the destination to the operator's type, whose Key is the prefix.
func (d Destination) Location() etcdv1alpha2.S3Location { return d.Object(d.Prefix).Location() }

// DestinationOf returns the destination of a snapshot, or false if it is not in S3.
func DestinationOf(spec etcdv1alpha2.EtcdSnapshotSpec) (Destination, bool) {
	s3 := spec.Destination.S3
	if s3 == nil {
		return Destination{}, false
	}
	return Destination{
		Endpoint:              s3.Endpoint,
		Bucket:                s3.Bucket,
		Prefix:                s3.Key,
		Region:                s3.Region,
		ForcePathStyle:        s3.ForcePathStyle,
		CredentialsSecretName: s3.CredentialsSecretRef.Name,
		TLS:                   storeTLSOf(s3.CASecretRef, s3.InsecureSkipTLSVerify),
	}, true
}

// S3Object identifies a single object. The checkpoints of restores store it as JSON.
type S3Object struct {
	Endpoint              string   `json:"endpoint"`
	Bucket                string   `json:"bucket"`
	Key                   string   `json:"key"` // the full key, not a prefix
	Region                string   `json:"region,omitempty"`
	ForcePathStyle        bool     `json:"forcePathStyle,omitempty"`
	CredentialsSecretName string   `json:"credentialsSecretName"` // a Secret in the Backup's namespace
	TLS                   StoreTLS `json:"tls,omitzero"`
	SizeBytes             int64    `json:"sizeBytes,omitempty"` // 0 if unknown
	Checksum              string   `json:"checksum,omitempty"`  // sha256:<hex>, or empty if unknown
	// OnlyPrefix is the prefix of the keys in a snapshot of one control plane. It is empty for any other object.
	OnlyPrefix string `json:"onlyPrefix,omitempty"`
	// Private is as in Destination.
	Private bool `json:"private,omitempty"`
}

// Folder returns the destination that contains the object.
func (o S3Object) Folder() Destination {
	return Destination{
		Endpoint:              o.Endpoint,
		Bucket:                o.Bucket,
		Prefix:                strings.TrimSuffix(o.Key, path.Base(o.Key)),
		Region:                o.Region,
		ForcePathStyle:        o.ForcePathStyle,
		CredentialsSecretName: o.CredentialsSecretName,
		TLS:                   o.TLS,
		Private:               o.Private,
	}
}

// URI returns s3://bucket/key.
func (o S3Object) URI() string { return uriScheme + o.Bucket + "/" + o.Key }

// Location converts the object to the operator's type, for spec.bootstrap.restore.source.s3.
func (o S3Object) Location() etcdv1alpha2.S3Location {
	return etcdv1alpha2.S3Location{
		Endpoint:             o.Endpoint,
		Bucket:               o.Bucket,
		Key:                  o.Key,
		Region:               o.Region,
		ForcePathStyle:       o.ForcePathStyle,
		CredentialsSecretRef: corev1.LocalObjectReference{Name: o.CredentialsSecretName},
		CASecretRef:          o.TLS.CASecretRef(),
		// The operator refuses the two together.
		InsecureSkipTLSVerify: o.TLS.AlwaysSkipsVerify(),
	}
}

// parseURI splits s3://bucket/key. Keys are taken literally: the operator does not escape them.
func parseURI(uri string) (bucket, key string, ok bool) {
	rest, found := strings.CutPrefix(uri, uriScheme)
	if !found {
		return "", "", false
	}

	bucket, key, found = strings.Cut(rest, "/")
	return bucket, key, found && bucket != "" && key != ""
}
