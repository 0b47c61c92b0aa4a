package kube

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
)

// The control plane uses most of a test's CPU time. The settings in this file reduce it, and change neither objects nor
// watch events.

// serverEnv makes a server collect garbage a quarter as often as by default, keep its stacks, and use X25519, the
// cheapest TLS key exchange. With tlsmlkem=0 alone, it would use P-384. COZY_ETCD_SERVER_THREADS limits its threads
// without limiting those of the test.
func serverEnv() []string {
	env := []string{"GOGC=400", "GODEBUG=gcshrinkstackoff=1,madvdontneed=0,tlsmlkem=0,tlsdemote256ecc=0"}
	if threads := os.Getenv("COZY_ETCD_SERVER_THREADS"); threads != "" {
		env = append(env, "GOMAXPROCS="+threads)
	}
	return env
}

// apiServerEnv also limits the API server's heap. If its live objects exceed that limit, it spends most of its time
// collecting garbage.
func (o Options) apiServerEnv() []string {
	return append(serverEnv(), "GOMEMLIMIT="+cmp.Or(o.APIServerHeap, "1GiB"))
}

// unusedMetrics are updated for each request.
var unusedMetrics = []string{
	"apiserver_admission_controller_admission_duration_seconds",
	"apiserver_admission_step_admission_duration_seconds",
	"apiserver_admission_step_admission_duration_seconds_summary",
	"apiserver_request_body_size_bytes",
	"apiserver_request_duration_seconds",
	"apiserver_request_filter_duration_seconds",
	"apiserver_request_sli_duration_seconds",
	"apiserver_response_sizes",
	"apiserver_watch_events_sizes",
	"etcd_request_duration_seconds",
	"field_validation_request_duration_seconds",
}

// unusedFeatures pay off only across a network, or on many cores.
var unusedFeatures = []string{
	"APIResponseCompression",
	"ConcurrentWatchObjectDecode",
	"NativeHistograms",
	"SizeBasedListCostEstimate",
	"WatchListCompression",
}

// unusedAPIs take a fifth of the API server's start.
var unusedAPIs = []string{
	"autoscaling/v1",
	"autoscaling/v2",
	"certificates.k8s.io/v1",
	"flowcontrol.apiserver.k8s.io/v1",
	"resource.k8s.io/v1",
	"storagemigration.k8s.io/v1",
}

// tuningArgs returns flags for the API server at path.
func (o Options) tuningArgs(path string) []string {
	args := []string{
		"--profiling=false", "--enable-priority-and-fairness=false", "--etcd-count-metric-poll-period=0",
		"--disabled-metrics=" + strings.Join(unusedMetrics, ","),
		// On loopback, HTTP/1.1 takes less CPU time on both sides.
		"--disable-http2-serving",
	}
	// A server from KUBEBUILDER_ASSETS may be of another version, and refuses feature gates and APIs that it does not
	// know.
	if filepath.Dir(path) == filepath.Clean(o.Bin) {
		args = append(args, "--feature-gates="+strings.Join(unusedFeatures, "=false,")+"=false")
		if o.FewerAPIs {
			args = append(args, "--runtime-config="+strings.Join(unusedAPIs, "=false,")+"=false")
		}
	}
	return args
}
