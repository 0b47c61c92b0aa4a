package lock

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// kindPriority is the order in which waiting kinds get the lock. Other kinds come last.
var kindPriority = []string{"RestoreJob", "EtcdOpsRequest", "BackupJob"}

// Claim is an object that holds a lock or waits for it.
type Claim struct {
	Kind, Name string
	UID        types.UID
	CreatedAt  time.Time
	// Started reports that the object has already worked under the lock. If it loses the Lease, it has priority over
	// the claims that have not started.
	Started bool
	// Since is when a holder acquired the lock.
	Since time.Time
}

// String describes the object for messages.
func (c Claim) String() string {
	if c.Kind == "" {
		return fmt.Sprintf("unknown holder %q", c.Name)
	}
	return fmt.Sprintf("%s %q", c.Kind, c.Name)
}

func (c Claim) rank() int {
	if i := slices.Index(kindPriority, c.Kind); i >= 0 {
		return i
	}
	return len(kindPriority)
}

// Before reports whether c gets the lock before o. Started claims come first; then the order is by kind, age and name.
func (c Claim) Before(o Claim) bool {
	switch {
	case c.Started != o.Started:
		return c.Started
	case c.rank() != o.rank():
		return c.rank() < o.rank()
	case !c.CreatedAt.Equal(o.CreatedAt):
		return c.CreatedAt.Before(o.CreatedAt)
	}
	return c.Name < o.Name
}

// identity formats the Lease's holderIdentity. This is a stored format: see parseIdentity.
func (c Claim) identity() string { return strings.Join([]string{c.Kind, c.Name, string(c.UID)}, "/") }

// parseIdentity parses a holderIdentity. An identity in a foreign format gets no kind, so that its holder is not
// mistaken for a deleted object.
func parseIdentity(identity string) Claim {
	parts := strings.Split(identity, "/")
	if len(parts) != 3 {
		return Claim{Name: identity}
	}
	return Claim{Kind: parts[0], Name: parts[1], UID: types.UID(parts[2])}
}

// Verdict is the result of evaluating a claim. The zero value means that the claim may acquire the lock.
type Verdict struct {
	Held      bool   // the claim holds the lock
	BlockedBy string // describes the holder, or the claim that is first in the queue
}

// Evaluate decides whether a claim holds the lock, may acquire it, or has to wait. The holder is nil for a free lock. A
// holder is never preempted before it has ended.
func Evaluate(claimant Claim, holder *Claim, holderEnded bool, waiters []Claim) Verdict {
	isHolder := holder != nil && holder.UID == claimant.UID && holder.Kind == claimant.Kind
	if isHolder {
		return Verdict{Held: true}
	}
	if holder != nil && !holderEnded {
		return Verdict{BlockedBy: fmt.Sprintf("%s holds the lock of the application", holder)}
	}

	first := claimant
	for _, w := range waiters {
		if w.UID != claimant.UID && w.Before(first) {
			first = w
		}
	}
	if first.UID == claimant.UID {
		return Verdict{}
	}
	return Verdict{BlockedBy: fmt.Sprintf("%s of the same application is first in the queue", first)}
}
