package database

import (
	"encoding/binary"
	"encoding/json"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// Numbers of protobuf fields in etcd's AlarmMember and User messages.
const (
	alarmFieldMemberID = 1
	alarmFieldType     = 2
	userFieldPassword  = 2
	userFieldRole      = 3
)

// rootRole is etcd's built-in role that permits everything.
const rootRole = "root"

// addMeta records an entry of the meta bucket.
func (r *report) addMeta(key string, value []byte) {
	switch key {
	case "storageVersion":
		r.facts.StorageVersion = string(value)
	case "consistent_index":
		r.facts.ConsistentIndex = decodeUint64(value)
	case "term":
		r.facts.Term = decodeUint64(value)
	case keyFinishedCompaction, keyScheduledCompaction:
		if main, _, ok := parseRevision(value); ok {
			r.facts.CompactedRevision = max(r.facts.CompactedRevision, main)
		}
	}
}

func decodeUint64(b []byte) uint64 {
	if len(b) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// parseAlarm decodes a key of the alarm bucket. etcd stores the whole alarm in the key.
func parseAlarm(key []byte) (a Alarm, err error) {
	err = forEachField(key, func(n protowire.Number, _ []byte, value uint64) {
		switch n {
		case alarmFieldMemberID:
			a.MemberID = strconv.FormatUint(value, 16)
		case alarmFieldType:
			a.Type = alarmType(value)
		}
	})
	return a, err
}

func (r *report) addAlarm(key []byte, at int64) error {
	a, err := parseAlarm(key)
	if err != nil {
		return damagedAt(at, "an alarm cannot be read: %v", err)
	}
	if len(r.facts.Alarms) < maxNames {
		r.facts.Alarms = append(r.facts.Alarms, a)
	}
	return nil
}

func (r *report) addMember(key, value []byte, at int64) error {
	var m struct {
		Name       string   `json:"name"`
		PeerURLs   []string `json:"peerURLs"`
		ClientURLs []string `json:"clientURLs"`
		IsLearner  bool     `json:"isLearner"`
	}
	if err := json.Unmarshal(value, &m); err != nil {
		return damagedAt(at, "member %s cannot be read: %v", quoteKey(key), err)
	}
	if len(r.facts.Members) < maxNames {
		r.facts.Members = append(r.facts.Members, Member{
			ID:         string(key),
			Name:       m.Name,
			PeerURLs:   m.PeerURLs,
			ClientURLs: m.ClientURLs,
			Learner:    m.IsLearner,
		})
	}
	return nil
}

func (r *report) addAuth(key string, value []byte) {
	switch key {
	case "authEnabled":
		r.facts.Auth.Enabled = len(value) == 1 && value[0] == 1
	case "authRevision":
		r.facts.Auth.Revision = decodeUint64(value)
	}
}

// addUser records a user, the hash of its password, and whether it has the role root. The root user is recorded even
// beyond the limit.
func (r *report) addUser(name string, value []byte, at int64) error {
	if len(r.facts.Auth.Users) >= maxNames && name != rootUser {
		return nil
	}

	hasRootRole := false
	err := forEachField(value, func(n protowire.Number, text []byte, _ uint64) {
		switch n {
		case userFieldPassword:
			r.facts.Auth.hashes[name] = append([]byte(nil), text...)
		case userFieldRole:
			hasRootRole = hasRootRole || string(text) == rootRole
		}
	})
	if err != nil {
		return damagedAt(at, "user %q cannot be read: %v", name, err)
	}

	r.facts.Auth.Users = append(r.facts.Auth.Users, name)
	if hasRootRole {
		r.facts.Auth.RootUsers = append(r.facts.Auth.RootUsers, name)
	}
	return nil
}
