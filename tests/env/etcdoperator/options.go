// Package etcdoperator is a fake of the cozystack etcd-operator v0.5.6 that runs real etcd processes. It reproduces
// the operator's objects, conditions, order of events and quirks. tests/contract checks each of these, and also runs
// against the real operator. Of v0.6.0, it has the fields tolerations, caSecretRef and insecureSkipTLSVerify.
package etcdoperator

import (
	"time"

	"k8s.io/client-go/rest"

	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
	"github.com/cozy-etcd/cozy-etcd/tests/env/front"
)

// Mutant is a deliberate deviation from the real operator, used to test the contract suite.
type Mutant string

// The available mutants.
const (
	AvailableOnlyWhenWhole Mutant = "AvailableOnlyWhenWhole"
	NoClientService        Mutant = "NoClientService"
	TLSNamesUnverified     Mutant = "TLSNamesUnverified"
	RestoreWithHashCheck   Mutant = "RestoreWithHashCheck"
)

// Mutants returns all mutants.
func Mutants() []Mutant {
	return []Mutant{AvailableOnlyWhenWhole, NoClientService, TLSNamesUnverified, RestoreWithHashCheck}
}

// Options configures the fake.
type Options struct {
	Config *rest.Config
	Router *front.Router
	Bin    string // directory with etcd-<version> and etcdutl-<version>
	Dir    string // working directory
	Mutant Mutant // default none
	// ClusterDomain is the domain in reverse DNS names; default cluster.local.
	ClusterDomain string
	// Fsync makes members sync their writes. That is slower, but etcd has no metrics of its log's latency otherwise.
	Fsync  bool
	Timing Timing
}

// Timing sets the fake's delays. The defaults are much shorter than those of a real operator and kubelet.
type Timing struct {
	Poll time.Duration // how often the operator polls etcd while a change is in progress
	// AuthLatch is how long a snapshot waits for the cluster's authentication; default 15 minutes, as on a real
	// operator.
	AuthLatch time.Duration
	Node      node.Timing
}

func (o Options) withDefaults() Options {
	orDefault(&o.ClusterDomain, "cluster.local")
	orDefault(&o.Timing.Poll, 250*time.Millisecond)
	orDefault(&o.Timing.AuthLatch, 15*time.Minute)
	t := &o.Timing.Node
	orDefault(&t.ReadinessDelay, 800*time.Millisecond)
	orDefault(&t.ProbePeriod, 100*time.Millisecond)
	orDefault(&t.CrashBackOff, 400*time.Millisecond)
	orDefault(&t.CrashBackOffTo, 3*time.Second)
	orDefault(&t.JobBackOff, 300*time.Millisecond)
	orDefault(&t.Relist, 700*time.Millisecond)
	// Members that stop together would each wait seven seconds for a leadership transfer.
	orDefault(&t.StopGrace, time.Second)
	return o
}

func orDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
