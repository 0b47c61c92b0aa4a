package status

import (
	"fmt"
	"slices"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// nearQuota is the percentage of the quota at which a database needs attention.
const nearQuota = 80

// diagnose corrects the health with the members' own answers, and lists the problems.
func (s *report) diagnose() {
	s.correctHealth()
	s.explainAlarms()
	for _, p := range s.Attention {
		s.Problems = append(s.Problems, s.Describe(p))
	}
	for _, m := range s.Members {
		switch {
		case m.Problem != "" && s.Health != protectionv1alpha1.Restoring && s.Health != protectionv1alpha1.ScaledToZero:
			s.problemf("Member %s: %s", m.Name, m.Problem)
		case m.Status != nil && len(s.Alarms) == 0 && !s.Autoscaler.OwnsQuota() && 100*m.Status.SizeBytes/m.QuotaBytes >= nearQuota:
			s.problemf("Member %s is near its quota. Raise quotaBackendBytes, or run: %s", m.Name, s.CommandOn("ops", "defrag"))
		}
	}
	if j := s.failedBackup; j != nil {
		s.problemf("The last backup failed. See: %s", s.Command("why", "backupjob/"+j.Name))
	}
}

func (s *report) problemf(format string, args ...any) {
	s.Problems = append(s.Problems, fmt.Sprintf(format, args...))
}

func (s *report) correctHealth() {
	var ready, answered, led, down int
	for _, m := range s.Members {
		switch {
		case m.down:
			down++
		case m.Status != nil && m.Status.HasLeader:
			led++
			fallthrough
		case m.Status != nil:
			answered++
		}
		if m.Ready {
			ready++
		}
	}
	if len(s.Members) == 0 {
		return
	}
	health := s.Health
	switch {
	case health == protectionv1alpha1.Restoring || health == protectionv1alpha1.Starting || health == protectionv1alpha1.ScaledToZero:
	case answered > 0 && led == 0, down > 0 && s.votersDown():
		health = protectionv1alpha1.NoQuorum
	case len(s.Alarms) > 0:
		health = protectionv1alpha1.Alarm
	case down > 0 && (health == protectionv1alpha1.Healthy || health == protectionv1alpha1.ControlPlaneDown),
		led > 0 && health == protectionv1alpha1.Unavailable:
		health = protectionv1alpha1.Degraded
	}
	s.CorrectHealth(health, ready)
}

// votersDown reports whether too few voters are left for a quorum. A leader proves the opposite: it steps down without one.
func (s *report) votersDown() bool {
	voters := slices.DeleteFunc(slices.Clone(s.Members), func(m *member) bool { return m.Learner })
	up := slices.DeleteFunc(slices.Clone(voters), func(m *member) bool { return m.down })
	return len(up) <= len(voters)/2 && !slices.ContainsFunc(up, func(m *member) bool { return m.Status != nil && m.Status.HasLeader })
}

func (s *report) explainAlarms() {
	full := false
	for _, a := range s.Alarms {
		switch {
		case a.Type == observed.AlarmNoSpace:
			full = true // each member may raise its own
		case a.Type == observed.AlarmCorrupt && a.Member != "":
			s.problemf("Alarm CORRUPT: the data of member %s differs from the others. Run: %s", a.Member,
				s.Command("ops", "replace-member", a.Member))
		default:
			s.problemf("Alarm %s: etcd rejects writes, and names no current member. Restore a Backup if the data is damaged.", a.Type)
		}
	}
	switch {
	case full && s.Autoscaler.OwnsQuota():
		s.problemf("Alarm NOSPACE: etcd rejects writes. The autoscaler owns the quota. See: %s",
			s.Command("why", "etcdautoscaler/"+s.Autoscaler.Name))
	case full:
		s.problemf("Alarm NOSPACE: etcd rejects writes. Raise quotaBackendBytes, or delete keys and then run: %s && %s",
			s.CommandOn("ops", "compact"), s.CommandOn("ops", "defrag"))
	}
}
