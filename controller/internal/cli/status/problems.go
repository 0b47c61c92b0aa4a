package status

import (
	"fmt"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// nearQuota is the percentage of the quota at which a database needs attention.
const nearQuota = 80

// listProblems lists the assessment's problems, and the details that only the members' own answers have.
func (s *report) listProblems() {
	s.explainAlarms()
	for _, p := range s.Attention {
		if p.Reason != string(protectionv1alpha1.Alarm) { // explainAlarms has said more
			s.Problems = append(s.Problems, s.Describe(p))
		}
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
