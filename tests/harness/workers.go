package harness

import "sigs.k8s.io/controller-runtime/pkg/client"

// AllInJobs is the controller's flag with which even the tests' small snapshots get worker Jobs.
const AllInJobs = "--worker-small-snapshot-size=0"

// WorkersOf selects the Jobs or Pods of a tenant's workers.
func WorkersOf(namespace string) []client.ListOption {
	return []client.ListOption{
		client.HasLabels{"cozy-etcd.io/worker"},
		client.MatchingLabels{"cozy-etcd.io/namespace": namespace},
	}
}
