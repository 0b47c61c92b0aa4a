package fleet

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

const (
	// probeLifetime is how long a failed probe counts. The kubelet probes every 5 seconds, and renews the Event each time.
	probeLifetime = 12 * time.Second
	// probeRefused is in the Event for a member that runs, but has an alarm or no leader.
	probeRefused = "Readiness probe failed: HTTP probe failed with statuscode: 503"
)

// Probes are the members' recently failed readiness probes. The operator reports a member only after three of them.
type Probes struct {
	done   chan error
	failed map[client.ObjectKey]map[string]time.Time // by etcd and Pod
}

// ReadProbes starts one list of the Events of all namespaces.
func (s Source) ReadProbes(ctx context.Context) *Probes {
	p := &Probes{done: make(chan error, 1), failed: map[client.ObjectKey]map[string]time.Time{}}
	add := func(e *corev1.Event) {
		pod := e.InvolvedObject.Name // the cluster's name, a dash and a generated suffix
		dash := strings.LastIndex(pod, "-")
		if dash < 0 || !strings.Contains(e.Message, probeRefused) || s.Now.Sub(e.LastTimestamp.Time) > probeLifetime {
			return
		}
		etcd := client.ObjectKey{Namespace: e.Namespace, Name: pod[:dash]}
		if p.failed[etcd] == nil {
			p.failed[etcd] = map[string]time.Time{}
		}
		p.failed[etcd][pod] = e.LastTimestamp.Time
	}
	go func() {
		p.done <- command.Each(ctx, s.Reader, &corev1.EventList{}, add,
			client.MatchingFields{"reason": "Unhealthy", "involvedObject.fieldPath": "spec.containers{etcd}"})
	}()
	return p
}

// Observations returns a check for each etcd that still counts as serving, although most of its members have failed a probe since the
// operator last saw it recover. ctx bounds the wait for the Events.
func (p *Probes) Observations(ctx context.Context, etcds []*Etcd) (map[client.ObjectKey]*protectionv1alpha1.HealthCheck, error) {
	select {
	case err := <-p.done:
		if err != nil {
			return nil, err
		}
	case <-ctx.Done():
		return nil, fmt.Errorf("list Events: %w", ctx.Err())
	}
	serving := []protectionv1alpha1.Health{protectionv1alpha1.Healthy, protectionv1alpha1.Degraded, protectionv1alpha1.ControlPlaneDown}
	observed := map[client.ObjectKey]*protectionv1alpha1.HealthCheck{}
	for _, e := range etcds {
		key := client.ObjectKey{Namespace: e.Namespace, Name: e.Name}
		failing := 0
		for _, at := range p.failed[key] {
			if at.After(e.ReadySince.Time) {
				failing++
			}
		}
		if slices.Contains(serving, e.Health) && failing > e.Replicas/2 {
			observed[key] = &protectionv1alpha1.HealthCheck{
				Result:       protectionv1alpha1.CheckNotReady,
				Message:      assessment.NotReadyMessage,
				ReadyMembers: max(e.Replicas-failing, 0),
			}
		}
	}
	return observed, nil
}
