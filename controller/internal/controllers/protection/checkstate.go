package protection

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// checkState is what the checker remembers of one etcd.
type checkState struct {
	clusterUID types.UID
	// checkDue is the time of the next attempt.
	checkDue time.Time

	// check is the current result. It is nil before the first result, and once the result is too old.
	check     *protectionv1alpha1.HealthCheck
	checkedAt time.Time
	// unconfirmed means that the last attempt has failed for the first time. The field check still holds the earlier
	// result.
	unconfirmed bool
	// attempts counts the attempts so far. It selects the member that is asked first, so that the members take turns.
	attempts int

	// fingerprint identifies the state of the members and Pods at the last attempt.
	fingerprint string
	// pods is nil until the Pods are read.
	pods    []memberPod
	crashes []protectionv1alpha1.Crash
	// terminatingClaims names the members whose claim was being deleted at the last attempt.
	terminatingClaims []string

	certificates  protectionv1alpha1.Certificates
	inspectionDue time.Time
	// inspectionFailsSince is the time of the first failed inspection since the last success, or zero.
	inspectionFailsSince time.Time
}

// recordAttempt makes an attempt the current result, and schedules the next attempt. A new failure becomes the result
// only if a second attempt confirms it, or if too few Pods are ready for a quorum.
func (s *checkState) recordAttempt(attempt protectionv1alpha1.HealthCheck, voters int, now time.Time) {
	s.attempts++

	alreadyKnown := s.check != nil && sameOutcome(s.check, &attempt)
	// The kubelet marks a Pod as not ready only after several failed probes, so that is a confirmation too.
	confirmedByPods := attempt.ReadyMembers < quorum.Of(voters)
	confirmed := alreadyKnown || confirmedByPods || s.secondAttemptIsDue(now)
	if checkFailed(&attempt) && !confirmed {
		s.awaitConfirmation(attempt, now)
		return
	}

	s.check = &attempt
	s.checkedAt = now
	s.unconfirmed = false
	s.checkDue = now.Add(checkInterval)
}

// awaitConfirmation schedules the second attempt, unless it is already scheduled. Until then the previous result stays,
// except for the number of ready members.
func (s *checkState) awaitConfirmation(attempt protectionv1alpha1.HealthCheck, now time.Time) {
	if !s.unconfirmed {
		s.unconfirmed = true
		s.checkDue = now.Add(confirmDelay)
	}
	if s.check != nil {
		// The saved state points to the same check, so only a copy may be changed.
		s.check = s.check.DeepCopy()
		s.check.ReadyMembers = attempt.ReadyMembers
	}
}

func checkFailed(check *protectionv1alpha1.HealthCheck) bool {
	return check.Result != protectionv1alpha1.CheckServing || check.RefusingMembers > 0
}

func sameOutcome(a, b *protectionv1alpha1.HealthCheck) bool {
	return a.Result == b.Result && a.RefusingMembers == b.RefusingMembers
}

func (s *checkState) lastAttemptFailed() bool {
	if s.unconfirmed {
		return true
	}
	return s.check != nil && checkFailed(s.check)
}

// secondAttemptIsDue reports whether an attempt at this time can confirm an earlier failure. A Pod's change may cause
// an attempt right after the first failure, for example during a leader election. Such an attempt comes too early.
func (s *checkState) secondAttemptIsDue(now time.Time) bool {
	return s.unconfirmed && !now.Before(s.checkDue)
}
