package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	sampleInterval = 100 * time.Millisecond
	// samplesPerSearch keeps the search for new processes from slowing down what is measured.
	samplesPerSearch = 5
)

// timing is the result of one round.
type timing struct {
	total  time.Duration
	phases []phase
	memory peakMemory
}

// phase lasts until the next one starts. A name can occur several times.
type phase struct {
	name, message string
	start         time.Duration
}

func (t timing) timeIn(name string) (sum time.Duration) {
	for i, p := range t.phases {
		end := t.total
		if i+1 < len(t.phases) {
			end = t.phases[i+1].start
		}
		if p.name == name {
			sum += end - p.start
		}
	}
	return sum
}

// timed measures an operation, and logs what the tenant's RestoreJobs reported meanwhile.
func (tn *tenant) timed(title string, operation func()) timing {
	ctx, stop := context.WithCancel(tn.t.Context())
	defer stop()
	changes := tn.watchFromNow(ctx, &backupsv1alpha1.RestoreJobList{})
	defer changes.Stop()

	var result timing
	var observers sync.WaitGroup
	started := time.Now()
	observers.Go(func() { result.phases = recordPhases(changes, started) })
	observers.Go(func() { result.memory = sampleMemory(ctx) })
	operation()
	result.total = time.Since(started)
	stop()
	observers.Wait()

	var messages strings.Builder
	for _, p := range result.phases {
		fmt.Fprintf(&messages, "\n%6.1f s %s: %.160s", p.start.Seconds(), p.name, p.message)
	}
	tn.t.Logf("%s %s took %s%s", started.Format(time.TimeOnly), title, formatSeconds(result.total), &messages)
	return result
}

// watchFromNow reports only the changes that follow the call.
func (tn *tenant) watchFromNow(ctx context.Context, list client.ObjectList, selectors ...client.ListOption) watch.Interface {
	watcher, err := client.NewWithWatch(tn.config, client.Options{Scheme: tn.Scheme(), Mapper: tn.RESTMapper()})
	require.NoError(tn.t, err)
	require.NoError(tn.t, tn.List(ctx, list, client.InNamespace(tn.namespace)))
	fromNow := &client.ListOptions{Namespace: tn.namespace, Raw: &metav1.ListOptions{ResourceVersion: list.GetResourceVersion()}}
	changes, err := watcher.Watch(ctx, list, fromNow.ApplyOptions(selectors))
	require.NoError(tn.t, err)
	return changes
}

// recordPhases follows the newest RestoreJob until the watch ends.
func recordPhases(changes watch.Interface, started time.Time) []phase {
	phases := []phase{{name: "before the first job"}}
	var newest string
	for change := range changes.ResultChan() {
		j, ok := change.Object.(*backupsv1alpha1.RestoreJob)
		if !ok {
			break
		}
		if change.Type == watch.Added {
			newest = j.Name
		}
		last := phases[len(phases)-1]
		now := phase{name: phaseName(j), message: j.Status.Message, start: time.Since(started)}
		changed := now.name != last.name || now.message != last.message
		if j.Name == newest && changed {
			phases = append(phases, now)
		}
	}
	return phases
}

func phaseName(j *backupsv1alpha1.RestoreJob) string {
	reason := progressOf(false, false, "", j.Status.Conditions).reason
	if reason == "" {
		reason = "created"
	}
	var options struct{ DryRun bool }
	hasOptions := j.Spec.Options != nil && json.Unmarshal(j.Spec.Options.Raw, &options) == nil
	if hasOptions && options.DryRun {
		return "dry run, " + reason
	}
	return "job, " + reason
}

// peakMemory is the most anonymous memory that one process had, in bytes. It is 0 if no such process was seen.
type peakMemory struct{ controller, worker int64 }

// sampleMemory reads /proc until the context ends. The kubelet's statistics are too coarse for a short-lived worker.
func sampleMemory(ctx context.Context) (peak peakMemory) {
	var controllers, workers []string
	for sample := 0; ctx.Err() == nil; sample++ {
		if sample%samplesPerSearch == 0 {
			controllers, workers = findProcesses()
		}
		for _, process := range controllers {
			peak.controller = max(peak.controller, anonymousMemory(process))
		}
		for _, process := range workers {
			peak.worker = max(peak.worker, anonymousMemory(process))
		}
		time.Sleep(sampleInterval)
	}
	return peak
}

// findProcesses returns the directories in /proc of the controllers and workers that run in Pods.
func findProcesses() (controllers, workers []string) {
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, process := range processes {
		if processFile(process, "comm") != "etcd-controller\n" {
			continue
		}
		inPod := strings.Contains(processFile(process, "cgroup"), "kubepods")
		_, arguments, _ := strings.Cut(processFile(process, "cmdline"), "\x00")
		switch {
		case inPod && strings.HasPrefix(arguments, "-"):
			controllers = append(controllers, process)
		case inPod && strings.HasPrefix(arguments, "worker"):
			workers = append(workers, process)
		}
	}
	return controllers, workers
}

func anonymousMemory(process string) int64 {
	var kibibytes int64
	_, field, _ := strings.Cut(processFile(process, "status"), "RssAnon:")
	_, _ = fmt.Sscan(field, &kibibytes)
	return kibibytes << 10
}

// processFile returns the empty string if the process has ended.
func processFile(process, name string) string {
	text, _ := os.ReadFile(filepath.Join(process, name))
	return string(text)
}
