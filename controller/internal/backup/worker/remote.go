package worker

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
)

// Bucket is an S3 bucket with its credentials, in a form that can be sent to a worker.
type Bucket struct {
	// Config describes the bucket. Its field Roots is ignored, because Open derives the roots from CABundle.
	Config s3.Config
	// CABundle has the private CAs in PEM.
	CABundle []byte
}

// Open returns a client for the bucket. It sends no request.
func (b Bucket) Open() (*s3.Store, error) {
	roots, err := s3.RootsWith(b.CABundle)
	if err != nil {
		return nil, err
	}
	config := b.Config
	config.Roots = roots
	return s3.New(config), nil
}

// GobEncode implements gob.GobEncoder. It uses JSON, because gob cannot describe the type of Roots.
func (b Bucket) GobEncode() ([]byte, error) {
	b.Config.Roots = nil
	return json.Marshal(b)
}

// GobDecode implements gob.GobDecoder.
func (b *Bucket) GobDecode(text []byte) error { return json.Unmarshal(text, b) }

// Object is a snapshot in the primary store, or a copy in a mirror.
type Object struct {
	Bucket Bucket
	// Key is the snapshot's key in the primary store, or the prefix of the mirror.
	Key string
	// Copy is nil for a snapshot in the primary store.
	Copy *Copy
	// SizeBytes and Checksum are what the snapshot must have, if they are known.
	SizeBytes int64
	Checksum  string
	// OnlyPrefix is what the snapshot must record. If it is empty, the snapshot must be of a whole etcd.
	OnlyPrefix string
	// Relayed means that the object is in a private store. Bucket is then empty, and a worker asks the controller.
	Relayed bool

	// private reads a relayed object. It is unexported, so that it is never sent to a worker.
	private bucketReader
}

// bucketReader is what reads a snapshot and its change log.
type bucketReader interface {
	store.Reader
	store.Lister
	store.AfterLister
}

// In returns the object as one in a private store, whose key and identities stay with the controller.
func (o Object) In(bucket private.Store) Object {
	o.Bucket = Bucket{}
	o.Relayed = true
	o.private = private.Decrypted{Store: bucket}
	return o
}

// snapshotReader returns what reads the snapshot, which must be in the primary store.
func (o Object) snapshotReader() (store.Reader, error) {
	if o.Relayed {
		return private.Decompressed{Reader: o.private}, nil
	}
	return o.Bucket.Open()
}

// expectedSums returns the size and checksum that a download is checked against.
func (o Object) expectedSums() artifact.Record {
	return artifact.Record{SizeBytes: o.SizeBytes, Checksum: o.Checksum}
}

// Copy is what a worker needs to find and decrypt a copy in a mirror.
type Copy struct {
	Name mirror.Name
	// Data and Snapshot come from the copy's manifest. They are not needed to read only the change log.
	Data, Snapshot mirror.Object
	// Identities has the private keys that decrypt the copy, as the text of an age identity file.
	Identities string
}

// IdentityFile turns parsed private keys back into the text of an age identity file.
func IdentityFile(identities []age.Identity) string {
	var text strings.Builder
	for _, identity := range identities {
		fmt.Fprintln(&text, identity)
	}
	return text.String()
}

func (c *Copy) parseIdentities() ([]age.Identity, error) {
	if c.Identities == "" {
		return nil, nil
	}
	return sealing.Identities(strings.NewReader(c.Identities))
}

// ChangeLog opens the change logs that are stored beside the object.
func (o Object) ChangeLog() (changelog.Archive, error) {
	if o.Relayed {
		return changelog.Beside(meteredLog{bucketReader: o.private, meter: newMeter(unknownTotal)}, o.Key), nil
	}
	client, err := o.Bucket.Open()
	if err != nil {
		return nil, err
	}
	bucket := meteredStore{Store: client, meter: newMeter(unknownTotal)}
	if o.Copy == nil {
		return changelog.Beside(bucket, o.Key), nil
	}

	identities, err := o.Copy.parseIdentities()
	mirrorBucket := mirror.Bucket{Store: bucket, Prefix: o.Key}
	return mirrorBucket.ChangeLog(o.Copy.Name, identities), err
}

// Log is the part of a change log between a base and a target. Unlike a changelog.Log, a Log has the location of the
// archive instead of a client, so it can be sent to a worker.
type Log struct {
	// Beside is the object beside which the log is stored.
	Beside    Object
	Namespace string
	// Keys verify the signatures of the log.
	Keys changelog.Keys
	// Base describes the snapshot at which this part of the log starts.
	Base changelog.Base
	// Head is the end of the log as its writer has recorded it, or nil.
	Head   *changelog.Head
	Target changelog.Target
	// Excerpt has the segments that the controller has read already. It may be nil.
	Excerpt *changelog.Excerpt
}

// Revisions returns a function that reads the revisions from the base to the target.
func (l Log) Revisions(ctx context.Context) overlay.Log {
	return func(each func(changelog.Revision) error) (changelog.Point, error) {
		archive, err := l.Beside.ChangeLog()
		if err != nil {
			return changelog.Point{}, err
		}
		log := changelog.Log{
			Archive:   archive,
			Keys:      l.Keys,
			Namespace: l.Namespace,
			Base:      l.Base,
			Head:      l.Head,
			Excerpt:   l.Excerpt,
		}
		return log.Read(ctx, l.Target, each)
	}
}

// AuditedLog is the change log between two bases. Base is the first base, and To is the revision of the second.
type AuditedLog struct {
	Keys   changelog.Keys
	Base   changelog.Base
	Head   changelog.Head
	To     int64
	Filter changelog.FilterVersion
	// NextDigest is the digest of the next base's keys, or "" if its verification recorded none.
	NextDigest string
}
