package assessment

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// CrashesOf finds the members that are down after a crash, among the Pods of one cluster.
func CrashesOf(all []corev1.Pod, now time.Time) []protectionv1alpha1.Crash {
	var crashes []protectionv1alpha1.Crash
	for i := range all {
		pod := pods.WithoutPastExits(&all[i])
		if wasStopped := pods.Ended(pod) || !pod.DeletionTimestamp.IsZero(); wasStopped {
			continue
		}
		for _, container := range pod.Status.ContainerStatuses {
			exit := pods.LastFailure(&container, now)
			if exit != nil && container.Name == members.EtcdContainer {
				crashes = append(crashes, protectionv1alpha1.Crash{Member: pod.Name, OOMKilled: exit.Reason == "OOMKilled"})
			}
		}
	}
	return crashes
}

// crashes returns the crashes that the plugin has just seen, or else those of the check that decides the health.
func (e Evidence) crashes() []protectionv1alpha1.Crash {
	if e.Observed != nil && len(e.Observed.Crashes) > 0 {
		return e.Observed.Crashes
	}
	if check, _ := e.decidingCheck(); check != nil {
		return check.Crashes
	}
	return nil
}

func (e Evidence) showsOOMKill() bool {
	return slices.ContainsFunc(e.crashes(), func(crash protectionv1alpha1.Crash) bool { return crash.OOMKilled })
}

// crashProblems says why members crash. These problems precede that of the health, whose remedy may lose data.
func (e *Etcd) crashProblems() []problem {
	outage := e.Health == protectionv1alpha1.NoQuorum || e.Health == protectionv1alpha1.Unavailable
	impaired := outage || e.Health == protectionv1alpha1.Degraded
	if !impaired || !e.bootstrapped || e.disrupted {
		return nil
	}

	var killed, unexplained []string
	for _, crash := range e.evidence.crashes() {
		if crash.OOMKilled {
			killed = append(killed, crash.Member)
		} else {
			unexplained = append(unexplained, crash.Member)
		}
	}

	var found []problem
	if len(killed) > 0 {
		message := "etcd was OOM-killed in " + strings.Join(killed, ", ") + ". " + remedies.RaiseMemoryFor(e.SpecOwner) + "."
		if e.Autoscaler != nil {
			message += " " + remedies.OverruleAutoscaler + "."
		}
		found = append(found, newProblem(e.Health, message))
	}
	// The problem of a Degraded etcd already has this command.
	if len(unexplained) > 0 && outage {
		message := "etcd has crashed in " + strings.Join(unexplained, ", ") +
			". Its log has the cause, such as a full volume. Look there first, because the data may be intact."
		found = append(found, newProblem(e.Health, message, "why", "etcdcluster/"+e.Name))
	}
	return found
}
