package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// A member reads its whole database file for a hash. It applies no write meanwhile, and continues if the caller gives
// up. These limits keep that from disturbing its clients.
const (
	// MaxHashedBytes is the largest database file that is hashed.
	MaxHashedBytes = 128 << 20
	// hashInterval is the least time between two comparisons, once the hashes have differed.
	hashInterval = time.Minute
)

// TooLargeToHash reports whether any member's database file is larger than MaxHashedBytes.
func (s Observed) TooLargeToHash() bool {
	tooLarge := func(member observed.Member) bool { return member.Etcd.DBSize > MaxHashedBytes }
	return slices.ContainsFunc(s.Members, tooLarge)
}

// CanHash reports whether the members' hashes can be compared. All other checks must have passed.
func (s Observed) CanHash() bool {
	if len(s.Members) < 2 || s.TooLargeToHash() {
		return false
	}
	return s.Complete() && s.mismatchBeforeHashes() == ""
}

// HashesDue reports whether to ask the members for their hashes now.
func (s Observed) HashesDue() bool {
	if !s.CanHash() {
		return false
	}
	earlier := s.Checkpoint.HashMismatch
	return earlier == nil || s.Now.Sub(earlier.AskedAt.Time) >= hashInterval
}

// HashesEqual reports whether all members have returned the same hash in this reconcile.
func (s Observed) HashesEqual() bool {
	return !slices.ContainsFunc(s.Members, func(member observed.Member) bool {
		return !member.Etcd.HashKnown || member.Etcd.Hash != s.Members[0].Etcd.Hash
	})
}

// DifferingHashes returns two members whose hashes differ, or nil. An earlier difference counts until all hashes are
// equal.
func (s Observed) DifferingHashes() *checkpoint.HashMismatch {
	hash := func(answer observed.MemberStatus) (int64, bool) { return int64(answer.Hash), answer.HashKnown }
	if member, other := s.firstDifference(hash); member != nil {
		return &checkpoint.HashMismatch{Member: member.Name, Other: other.Name}
	}
	if s.HashesEqual() {
		return nil
	}
	return s.Checkpoint.HashMismatch
}

func (s Observed) hashMismatch() string {
	differing := s.DifferingHashes()
	if differing == nil {
		return ""
	}
	return fmt.Sprintf("member %s: its data differ from those of %s at the same revision",
		differing.Member, differing.Other)
}

// differingMembersExist reports whether two members with differing hashes both still exist. If one was replaced, the
// difference no longer shows that the cluster has wrong data.
func (s Observed) differingMembersExist() bool {
	differing := s.DifferingHashes()
	return differing != nil && s.hasMember(differing.Member) && s.hasMember(differing.Other)
}

func (s Observed) hasMember(name string) bool {
	return slices.ContainsFunc(s.Members, func(member observed.Member) bool { return member.Name == name })
}

// commonKeysMismatch describes two members with different numbers of keys at a common revision, or returns "".
func (s Observed) commonKeysMismatch() string {
	keys := func(answer observed.MemberStatus) (int64, bool) { return answer.CommonKeys, answer.CommonKeysKnown }
	member, other := s.firstDifference(keys)
	if member == nil {
		return ""
	}
	return fmt.Sprintf("member %s: it has %d keys, but %s has %d at the same revision",
		member.Name, member.Etcd.CommonKeys, other.Name, other.Etcd.CommonKeys)
}

// firstDifference returns a member whose value differs from that of an earlier member, and that earlier member. It
// skips unknown values, and returns nil if all others are equal.
func (s Observed) firstDifference(
	valueOf func(observed.MemberStatus) (value int64, known bool),
) (member, earlier *observed.Member) {
	var expected int64
	for i := range s.Members {
		value, known := valueOf(s.Members[i].Etcd)
		if !known {
			continue
		}
		if earlier == nil {
			earlier, expected = &s.Members[i], value
		}
		if value != expected {
			return &s.Members[i], earlier
		}
	}
	return nil, nil
}
