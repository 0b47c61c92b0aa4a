package observed

import (
	"regexp"
	"strconv"
)

// Types of etcd alarms.
const (
	AlarmNoSpace = "NOSPACE"
	AlarmCorrupt = "CORRUPT"
)

// Alarm is an active etcd alarm. Every member reports the alarms of the whole cluster.
type Alarm struct {
	Type string
	// MemberID is the member that the alarm was raised for. It is 0 if etcd could not identify one.
	MemberID uint64
}

var alarmText = regexp.MustCompile(`(?:memberID:\s*(\d+)\s+)?alarm:\s*(\w+)`)

// ActiveAlarms parses the alarms in the status. Other errors, such as "no leader", are omitted.
func (s MemberStatus) ActiveAlarms() []Alarm {
	var alarms []Alarm
	for _, text := range s.Alarms {
		if match := alarmText.FindStringSubmatch(text); match != nil {
			id, _ := strconv.ParseUint(match[1], 10, 64) // absent means 0
			alarms = append(alarms, Alarm{Type: match[2], MemberID: id})
		}
	}
	return alarms
}

// Responded reports whether the member returned its status.
func (s MemberStatus) Responded() bool { return s.Queried && s.Error == "" }
