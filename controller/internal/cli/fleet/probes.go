package fleet

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

const (
	// probeLifetime is how long a failed probe counts. The kubelet probes every 5 seconds, and renews the Event each
	// time.
	probeLifetime = 12 * time.Second
	// probeRefusedMessage is in the Event for a member that runs, but has an alarm or no leader.
	probeRefusedMessage = "Readiness probe failed: HTTP probe failed with statuscode: 503"
)

// Probes are the members' recently failed readiness probes. They show an outage early: the operator reports a member as
// not ready only after three failed probes.
type Probes struct {
	// listResult receives the result of listing the Events. lastFailure may be read only after that.
	listResult chan error
	// lastFailure has the time of the last failed probe, by etcd and then by the name of the Pod.
	lastFailure map[client.ObjectKey]map[string]time.Time
}

// ReadProbes starts to list the Events about failed probes in all namespaces. It does not wait for the result.
func (s Source) ReadProbes(ctx context.Context) *Probes {
	probes := &Probes{
		listResult:  make(chan error, 1),
		lastFailure: map[client.ObjectKey]map[string]time.Time{},
	}
	add := func(event *corev1.Event) { probes.add(event, s.Now) }
	aboutEtcdProbes := client.MatchingFields{"reason": "Unhealthy", "involvedObject.fieldPath": "spec.containers{etcd}"}
	go func() {
		probes.listResult <- command.Each(ctx, s.Reader, &corev1.EventList{}, add, aboutEtcdProbes)
	}()
	return probes
}

// add records an Event if it shows that a member has recently refused a readiness probe.
func (p *Probes) add(event *corev1.Event, now time.Time) {
	refused := strings.Contains(event.Message, probeRefusedMessage)
	recent := now.Sub(event.LastTimestamp.Time) <= probeLifetime
	if !refused || !recent {
		return
	}

	// The name of a member's Pod consists of the cluster's name, a dash and a generated suffix.
	pod := event.InvolvedObject.Name
	dash := strings.LastIndex(pod, "-")
	if dash < 0 {
		return
	}
	etcd := client.ObjectKey{Namespace: event.Namespace, Name: pod[:dash]}

	if p.lastFailure[etcd] == nil {
		p.lastFailure[etcd] = map[string]time.Time{}
	}
	p.lastFailure[etcd][pod] = event.LastTimestamp.Time
}

// Observations finds the etcds whose assessment is out of date: it says that they serve, but most of their members have
// just failed a probe. It returns a failed check for each. It waits for the Events until ctx ends.
func (p *Probes) Observations(
	ctx context.Context, etcds []*Etcd,
) (map[client.ObjectKey]*protectionv1alpha1.HealthCheck, error) {
	select {
	case err := <-p.listResult:
		if err != nil {
			return nil, err
		}
	case <-ctx.Done():
		return nil, fmt.Errorf("list Events: %w", ctx.Err())
	}

	observed := map[client.ObjectKey]*protectionv1alpha1.HealthCheck{}
	for _, e := range etcds {
		failing := p.countFailingMembers(e)
		mostAreFailing := failing > e.Replicas/2
		if isServing(e.Health) && mostAreFailing {
			observed[e.key()] = &protectionv1alpha1.HealthCheck{
				Result:       protectionv1alpha1.CheckNotReady,
				Message:      assessment.NotReadyMessage,
				ReadyMembers: max(e.Replicas-failing, 0),
			}
		}
	}
	return observed, nil
}

// countFailingMembers counts the members that have failed a probe since the operator last saw the etcd recover.
func (p *Probes) countFailingMembers(e *Etcd) int {
	failing := 0
	for _, failedAt := range p.lastFailure[e.key()] {
		if failedAt.After(e.ReadySince.Time) {
			failing++
		}
	}
	return failing
}

// isServing reports whether a value of health means that the members serve requests.
func isServing(health protectionv1alpha1.Health) bool {
	switch health {
	case protectionv1alpha1.Healthy, protectionv1alpha1.Degraded, protectionv1alpha1.ControlPlaneDown:
		return true
	default:
		return false
	}
}
