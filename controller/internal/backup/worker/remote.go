package worker

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
)

// Bucket is a bucket with its credentials.
type Bucket struct {
	Config s3.Config // its Roots are ignored
	// CABundle has the private CAs in PEM.
	CABundle []byte
}

// Open sends no request.
func (b Bucket) Open() (_ *s3.Store, err error) {
	if b.Config.Roots, err = s3.RootsWith(b.CABundle); err != nil {
		return nil, err
	}
	return s3.New(b.Config), nil
}

// GobEncode uses JSON, because gob cannot describe the type of Roots.
func (b Bucket) GobEncode() ([]byte, error) {
	b.Config.Roots = nil
	return json.Marshal(b)
}

// GobDecode implements gob.GobDecoder.
func (b *Bucket) GobDecode(text []byte) error { return json.Unmarshal(text, b) }

// Object is a snapshot in the primary store, or a copy in a mirror.
type Object struct {
	Bucket Bucket
	// Key is the snapshot's key, or the mirror's prefix.
	Key string
	// Copy is nil in the primary store.
	Copy *Copy
	// SizeBytes and Checksum are what the snapshot must have, if they are known.
	SizeBytes int64
	Checksum  string
}

// Copy locates and decrypts a copy. Data and Snapshot are from its manifest, and its change log does not need them.
type Copy struct {
	Name           mirror.Name
	Data, Snapshot mirror.Object
	// Identities is an identity file of age.
	Identities string
}

// IdentityFile returns the text of parsed private keys.
func IdentityFile(identities []age.Identity) string {
	var text strings.Builder
	for _, identity := range identities {
		fmt.Fprintln(&text, identity)
	}
	return text.String()
}

func (c *Copy) identities() ([]age.Identity, error) {
	if c.Identities == "" {
		return nil, nil
	}
	return sealing.Identities(strings.NewReader(c.Identities))
}

// ChangeLog opens the change logs beside the object.
func (o Object) ChangeLog() (changelog.Archive, error) {
	from, err := o.Bucket.Open()
	if err != nil {
		return nil, err
	}
	if o.Copy == nil {
		return changelog.Beside(from, o.Key), nil
	}
	identities, err := o.Copy.identities()
	return mirror.Bucket{Store: from, Prefix: o.Key}.ChangeLog(o.Copy.Name, identities), err
}

// Log is a stretch of the change log beside an object.
type Log struct {
	Beside    Object
	Namespace string
	Keys      changelog.Keys
	Base      changelog.Base
	Head      *changelog.Head
	Target    changelog.Target
}

// Revisions returns a reader of the stretch.
func (l Log) Revisions(ctx context.Context) overlay.Log {
	return func(each func(changelog.Revision) error) (changelog.Point, error) {
		archive, err := l.Beside.ChangeLog()
		if err != nil {
			return changelog.Point{}, err
		}
		return changelog.Read(ctx, archive, l.Keys, l.Namespace, l.Base, l.Head, l.Target, each)
	}
}

// AuditedLog is the change log between two bases. To is the revision of the second.
type AuditedLog struct {
	Keys   changelog.Keys
	Base   changelog.Base
	Head   changelog.Head
	To     int64
	Filter changelog.FilterVersion
}
