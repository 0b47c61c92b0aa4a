package opsrequest

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

const (
	// maxCrashes is how often etcd may crash with new values. After five crashes the operator would replace the member,
	// again with the same values, so the request has to react earlier.
	maxCrashes = 3
	// stableAfter is how long a container has to run for the kubelet to forget its crashes.
	stableAfter = 10 * time.Minute
)

// observeMembers reads the members, queries their etcds, and asks the handler what is left to do.
func (rc *reconcileContext) observeMembers() error {
	if rc.Cluster == nil {
		return nil
	}
	if err := rc.loadMembers(); err != nil {
		return err
	}

	rc.combineHandlers()
	if err := rc.observeHealth(); err != nil {
		return err
	}
	rc.queryHandler()
	rc.limitToApprovedMinor()

	for _, m := range rc.Members {
		rc.state.Members = append(rc.state.Members, rc.memberState(m))
	}
	if !rc.isRollingUpdate() || rc.state.Ended {
		return nil
	}
	if err := rc.observeRepairs(); err != nil {
		return err
	}
	if err := rc.observeRollback(); err != nil {
		return err
	}
	return rc.observeObstruction()
}

// loadMembers reads the members, together with what this request has recorded about each.
func (rc *reconcileContext) loadMembers() error {
	// Unlike rolloutdiff.Members, this also finds out whether admission has changed the resources of a Pod.
	members, err := rc.Preflight.Members(rc.ctx, rc.Cluster)
	if err != nil {
		return err
	}

	for _, m := range members {
		recorded := recordedStatus(rc.Request, m.Name)
		rc.Members = append(rc.Members, &handler.Member{
			Member:     m,
			Done:       recorded.Current,
			SizeBefore: recorded.DBSizeBefore,
		})

		if record := restartRecordOf(m.EtcdMember, rc.Request.UID); record != nil {
			rc.restarts[m.Name] = record
			rc.state.CanRollBack = rc.canRollBack(record)
		}
	}
	return nil
}

// canRollBack reports whether a restart has given its member new values, which a rollback could revert. A request of
// type Restart has new values only if the cluster's placement has changed.
func (rc *reconcileContext) canRollBack(record *restartRecord) bool {
	if record.Previous == nil {
		return false
	}
	rollsOutSpec := rc.handler.Desired != nil
	return rollsOutSpec || !equality.Semantic.DeepEqual(record.Previous, record.Desired)
}

// observeHealth asks the members for their status and alarms. For a member that does not respond, it checks the node.
func (rc *reconcileContext) observeHealth() error {
	s := &rc.state
	if s.Ended {
		return nil
	}

	rc.QueryMembers(rc.ctx)
	for _, m := range rc.Members {
		if m.Pod == nil || m.Answer.Responded() {
			continue
		}
		stuckReason, err := pods.StuckTerminating(rc.ctx, rc.Preflight.Reader, m.Pod, rc.Now)
		if err != nil {
			return err
		}
		m.StuckReason = stuckReason
	}

	s.Alarms = rc.AlarmNames()
	s.Full = rc.NoSpace()
	// A request that scales control planes down recreates the cluster. Its RestoreJob clears the alarms.
	if alarm := rc.ResolvedAlarm(); alarm != nil && !rc.handler.ScalesDown {
		s.ResolvedAlarm = alarm.Type
	}
	if rc.handler.WhenFull == handler.FreesSpace {
		s.StillFull = rc.DatabaseFull()
	}
	return nil
}

// queryHandler calls the optional functions of the handler that concern the whole cluster, and stores their results.
func (rc *reconcileContext) queryHandler() {
	s := &rc.state
	if rc.handler.Desired != nil {
		s.Desired = rc.handler.Desired(rc.Cluster.Spec)
	}
	if rc.handler.ClusterStep != nil {
		s.ClusterStep = rc.handler.ClusterStep.Due(&rc.Context)
	}

	if !s.hasStarted() {
		return
	}
	if rc.handler.Overruled != nil {
		s.Overruled = rc.handler.Overruled(&rc.Context)
	}
	if rc.handler.Aborted != nil {
		s.Aborted = rc.handler.Aborted(&rc.Context)
	}
}

// memberState reduces a member to the facts that the rules decide from.
func (rc *reconcileContext) memberState(m *handler.Member) Member {
	problem := rc.Problem(m)
	state := Member{
		Name:     m.Name,
		Current:  rc.isCurrent(m),
		Healthy:  problem == "",
		Problem:  problem,
		Leader:   m.Answer.IsLeader,
		Learner:  !m.Status.IsVoter,
		Ended:    m.PodEnded(),
		Crashing: rc.isCrashing(m),
		Down:     m.Down(),
		Stuck:    m.Stuck(),
		Broken:   rc.isBroken(m),
	}
	if m.Pod != nil {
		state.Pod = string(m.Pod.UID)
		state.Terminating = !m.Pod.DeletionTimestamp.IsZero()
	}

	if !state.Current {
		state.Begun = rc.handler.Begun != nil && rc.handler.Begun(&rc.Context, m)
		createdAfterStart := rc.state.hasStarted() && m.CreationTimestamp.After(rc.state.Started)
		switch {
		case rc.handler.NeedsRestart != nil && rc.handler.NeedsRestart(&rc.Context, m):
			state.NeedsRestart = true
		case rc.handler.WaitingFor != nil:
			state.WaitingFor = rc.handler.WaitingFor(&rc.Context, m)
		case createdAfterStart:
			// The member was created with the new values, so a restart would not solve its problem.
			state.WaitingFor = problem
		}
	}

	if record := rc.restarts[m.Name]; record != nil {
		state.Restart = rc.restartState(record)
	}
	state.Repairable = rc.isRepairable(m, &state)
	return state
}

// isCurrent reports whether the request has been applied to the member.
func (rc *reconcileContext) isCurrent(m *handler.Member) bool {
	if restore := rc.state.Restore; restore != nil && restore.Succeeded {
		return true // The restore has created the member with the new spec.
	}

	// A change that is not made in place takes effect through the Pod. So it does not count if the Pod is missing, is
	// terminating or has ended.
	needsLivePod := !rc.state.InPlace
	if needsLivePod && !m.HasLivePod() {
		return false
	}
	return rc.handler.Current(&rc.Context, m)
}

// isCrashing reports whether the member's Pod has ended, or its etcd is in a crash loop.
func (rc *reconcileContext) isCrashing(m *handler.Member) bool {
	if m.Pod == nil {
		return false
	}
	if m.PodEnded() {
		return true
	}

	// The container's status alone does not show a crash loop. Restart counts are never reset, and a Pod is also
	// unready without a quorum or with a full database. So the member must also fail to respond.
	// A member that rejects the controller's credentials is running.
	unresponsive := m.Answer.Error != "" && !m.Answer.Unauthorized
	return unresponsive && slices.ContainsFunc(m.Pod.Status.ContainerStatuses, rc.inCrashLoop)
}

func (rc *reconcileContext) inCrashLoop(container corev1.ContainerStatus) bool {
	running := container.State.Running
	stable := running != nil && rc.Now.Sub(running.StartedAt.Time) > stableAfter
	if container.Ready || stable {
		return false
	}
	return container.RestartCount >= maxCrashes
}

// isBroken reports whether a member is down or corrupt, and was already unready when the request started.
func (rc *reconcileContext) isBroken(m *handler.Member) bool {
	if m.ReportedReady() {
		return false
	}

	unreadySince := m.CreationTimestamp
	if ready := m.ReadyCondition(); ready.Type != "" {
		unreadySince = ready.LastTransitionTime
	}
	if unreadySince.After(rc.state.Started) {
		return false
	}
	return !m.Answer.Responded() || rc.IsCorrupt(m)
}

func (rc *reconcileContext) restartState(record *restartRecord) *RestartState {
	restart := &RestartState{
		At:         record.At.Time,
		Pod:        string(record.Pod),
		RolledBack: record.RolledBack,
		Mismatches: record.Mismatches,
		Kept:       record.Kept.notice(),
		Cause:      record.Cause,
	}
	if record.Desired != nil {
		restart.Outdated = !equality.Semantic.DeepEqual(*record.Desired, rc.valuesToRollOut())
	}
	if record.Previous != nil && rc.handler.Irreversible != nil {
		restart.Irreversible = rc.handler.Irreversible(&rc.Context, *record.Previous)
	}
	return restart
}
