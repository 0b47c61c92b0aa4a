// Package etcd is the client for the members of an etcd cluster, and the controller's only importer of clientv3. It
// offers small interfaces, one per task, so that tests can fake just what they use.
package etcd

import (
	"context"
	"crypto/tls"
	"errors"
)

// ErrCompacted means that a member no longer has the requested revision.
var ErrCompacted = errors.New("the revision is compacted")

// Target is the address and credentials of one member.
type Target struct {
	// Host is a DNS name, which is verified against the member's certificate.
	Host string
	// Port is usually 2379.
	Port int
	// TLS is nil for a connection without TLS.
	TLS *tls.Config
	// User and Password are optional. Without them, the user is the common name of the client certificate, if any.
	User, Password string
}

// Dialer opens connections to members.
type Dialer interface {
	// Dial returns a client of exactly one member. It does not wait for the connection. The client's first call waits
	// for it, within the context of that call.
	Dial(target Target) (Reader, error)
	// DialHistory opens a connection to detect writes.
	DialHistory(target Target) (History, error)
	// DialKeys opens a connection to list keys.
	DialKeys(target Target) (Keys, error)
	// DialLogin opens a connection to test credentials. With a password it logs in immediately, which takes a few
	// seconds at most.
	DialLogin(target Target) (Login, error)
	// DialMaintenance opens a connection to repair or copy a cluster, or to transfer its leadership.
	DialMaintenance(target Target) (Maintenance, error)
	// DialPasswords opens a connection to change passwords. It returns ErrLoginRefused if the target's credentials are
	// rejected.
	DialPasswords(ctx context.Context, target Target) (Passwords, error)
	// RejectsCA reports whether a member rejects the CA of the target's client certificate. It is false for any other
	// failure.
	RejectsCA(ctx context.Context, target Target) bool
	// DialBackend opens a connection to maintain a member's database file.
	DialBackend(target Target) (Backend, error)
}

// Reader reads the state of one member.
type Reader interface {
	// Status is answered by the member itself, without quorum.
	Status(ctx context.Context) (Status, error)
	// Revision returns the cluster's revision by a linearizable read. It needs quorum.
	Revision(ctx context.Context) (int64, error)
	// HashKV hashes the member's key space up to a revision. Revision 0 means the current revision.
	HashKV(ctx context.Context, revision int64) (Hash, error)
	// CountKeys counts the keys at a revision. Revision 0 means the current revision. A restore with a revision bump
	// writes an empty key, and the count omits that key. It returns ErrCompacted if the revision is too old.
	CountKeys(ctx context.Context, revision int64) (int64, error)
	Close() error
}

// Status is what a member reports about itself.
type Status struct {
	ClusterID uint64
	MemberID  uint64
	// Leader is the member ID of the leader, or 0 if there is no leader.
	Leader uint64
	// Version is the version of the running binary, as X.Y.Z.
	Version  string
	Revision int64
	// Applied is the index of the last applied raft entry.
	Applied uint64
	// DBSize is the number of bytes that the database file has allocated.
	DBSize int64
	// DBInUse is the number of those bytes that are in use.
	DBInUse int64
	Learner bool
	// Errors is etcd's Status.Errors, which includes the NOSPACE and CORRUPT alarms.
	Errors []string
}

// Hash is a member's hash of its key space.
type Hash struct {
	Hash            uint32
	CompactRevision int64
}
