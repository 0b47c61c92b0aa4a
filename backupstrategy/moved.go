package backupstrategy

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// AnnotationMovedEndpoints on a strategy declares that the objects which were stored at one endpoint are now served at
// another, under the same buckets and keys. It is a comma-separated list of OLD=NEW, where both are URLs.
const AnnotationMovedEndpoints = "cozy-etcd.io/moved-endpoints"

// endpointMoves maps a previous endpoint to the endpoint that has replaced it. Both are in canonical form.
type endpointMoves map[string]string

// parseEndpointMoves parses a strategy's AnnotationMovedEndpoints. An error does not quote an entry, because a URL may
// contain a password.
func parseEndpointMoves(strategy *strategyv1alpha1.Etcd) (endpointMoves, error) {
	moves := endpointMoves{}
	for i, entry := range spelling.List(strategy.Annotations[AnnotationMovedEndpoints]) {
		before, after, _ := strings.Cut(entry, "=")
		from, fromErr := CanonicalEndpoint(before)
		to, toErr := CanonicalEndpoint(after)
		if fromErr != nil || toErr != nil {
			return nil, fmt.Errorf("annotation %s: entry %d is not a pair of endpoints: "+
				"write https://old.example=https://new.example", AnnotationMovedEndpoints, i+1)
		}
		if _, listed := moves[from]; listed {
			return nil, fmt.Errorf("annotation %s lists %s twice as the old endpoint: keep the newer entry",
				AnnotationMovedEndpoints, from)
		}
		moves[from] = to
	}
	return moves, nil
}

// follow returns where the objects of an endpoint are now. A store may have moved several times.
func (m endpointMoves) follow(endpoint string) string {
	// The bound ends a cycle.
	for range len(m) {
		next, moved := m[endpoint]
		if !moved {
			break
		}
		endpoint = next
	}
	return endpoint
}

// MovedFolder returns the new location of an application's folder, such as that of a change log. It returns false
// unless the folder is a destination of the strategy, and the strategy declares that its endpoint has moved, or
// names another Secret or other TLS settings.
func MovedFolder(folder Destination, application corev1.TypedLocalObjectReference, t Trust) (Destination, bool) {
	// The destinations are rendered for Backups, so an imaginary Backup in the folder stands in for it.
	b := &backupsv1alpha1.Backup{}
	b.Spec.ApplicationRef = application
	b.Spec.StrategyRef = StrategyRef(t.Strategy.Name)

	object, _, err := t.match(b, folder.Object(folder.ObjectKey("snapshot")))
	unchanged := object.Endpoint == folder.Endpoint && object.CredentialsSecretName == folder.CredentialsSecretName &&
		object.TLS == folder.TLS && object.Private == folder.Private
	if err != nil || unchanged {
		return Destination{}, false
	}
	return object.Folder(), true
}
