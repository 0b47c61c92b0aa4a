// Package changelogtest writes signed change logs for tests, with the same code as the real writer.
package changelogtest

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

// PrivatePEM returns a fixed private key, whose seed is all zeros.
func PrivatePEM() []byte {
	seed := make([]byte, ed25519.SeedSize)
	der, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(seed))
	if err != nil {
		panic(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// Signer returns the signer of PrivatePEM.
func Signer() *changelog.Signer {
	s, err := changelog.ParseSigner(PrivatePEM())
	if err != nil {
		panic(err)
	}
	return s
}

// Put returns the event for a put.
func Put(key, value string, create, version int64) changelog.Event {
	return changelog.Event{Key: []byte(key), Value: []byte(value), CreateRevision: create, Version: version}
}

// Delete returns the event for a deletion.
func Delete(key string) changelog.Event { return changelog.Event{Key: []byte(key), Deleted: true} }

// InBubble is synctest.Test for a test that writes segments.
func InBubble(t *testing.T, test func(*testing.T)) {
	t.Helper()

	// Package changelog creates its shared encoders at their first use, and their channels must belong to no bubble. So
	// this writes a revision before the bubble starts. The revision is large enough to need both encoders.
	log := New(t, changelog.In(storetest.NewMemory(), ""), changelog.Identity{}, 1, time.Now())
	largePut := Put("k", string(storetest.Noise(1<<20)), 2, 1)
	log.Add(changelog.Revision{Number: 2, Received: time.Now(), Events: []changelog.Event{largePut}})

	synctest.Test(t, test)
}

// Log is a log that a test writes. Its methods fail the test on any error.
type Log struct {
	// Head is the head after the last Flush.
	Head   changelog.Head
	Signer *changelog.Signer
	Keys   changelog.Keys
	Dir    changelog.Directory

	t       testing.TB
	builder *changelog.Builder
}

// New begins a log after a revision. An empty LogID is replaced with a random ID.
func New(t testing.TB, d changelog.Directory, id changelog.Identity, start int64, at time.Time) *Log {
	if id.LogID == "" {
		id.LogID = changelog.NewLogID()
	}
	signer := Signer()
	return &Log{Head: changelog.NewHead(id, start, at), Signer: signer, Keys: signer.Keys(), Dir: d, t: t}
}

// Add adds revisions to the next segment. It does not filter them.
func (l *Log) Add(revisions ...changelog.Revision) {
	l.t.Helper()
	l.ensureBuilder()
	for _, revision := range revisions {
		l.check(l.builder.Add(revision))
	}
}

func (l *Log) ensureBuilder() {
	if l.builder == nil {
		l.builder = changelog.NewBuilder(l.Head)
	}
}

// Flush stores what was added, and moves the head to at least a revision and a time. It returns the name of the
// segment, which is empty if nothing was recorded.
func (l *Log) Flush(revision int64, through time.Time) string {
	l.t.Helper()
	l.ensureBuilder()
	l.builder.Progress(revision, through)

	segment, head, err := l.builder.Seal(l.Signer)
	l.check(err)
	if segment.Name != "" {
		l.check(l.Dir.Put(l.t.Context(), segment.Name, segment.Content))
	}

	l.Head = head
	l.builder = nil
	return segment.Name
}

// Base records a snapshot as a base of the log.
func (l *Log) Base(snapshot, checksum string, revision int64, takenBy time.Time) changelog.Base {
	l.t.Helper()
	base := changelog.Base{
		Identity: l.Head.Identity,
		Snapshot: snapshot,
		Checksum: checksum,
		Revision: revision,
		TakenBy:  takenBy.UTC(),
	}
	l.check(changelog.PutBase(l.t.Context(), l.Dir, l.Signer, base))
	return base
}

func (l *Log) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}
