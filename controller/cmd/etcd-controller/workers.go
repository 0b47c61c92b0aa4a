package main

import (
	"cmp"
	"fmt"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/workerjobs"
)

const (
	// templateVariable has the Pod template of the worker Jobs. The chart sets it together with their policy and RBAC
	// permissions.
	templateVariable = "WORKER_POD_TEMPLATE"
	// backgroundClassVariable names the PriorityClass of background tasks, which the chart creates.
	backgroundClassVariable = "WORKER_BACKGROUND_PRIORITY_CLASS"
	// defaultWorkerScratch is enough to audit the change log of an etcd with the largest recommended quota, 8 GiB.
	defaultWorkerScratch = 32 << 30
)

// newQueue returns the queue of all tasks on snapshots. Without a Pod template, it runs them all in this process.
func (w *wiring) newQueue(local worker.Environment) (*worker.Queue, error) {
	// The flag's 0 means that no snapshot is small. The queue takes 0 as its default, and a negative size as none.
	const noneIsSmall = -1
	smallBytes := cmp.Or(w.workers.smallBytes, noneIsSmall)

	o := worker.Options{Local: local, MaxJobs: w.workers.maxJobs, SmallBytes: smallBytes}
	if text := os.Getenv(templateVariable); text != "" {
		launcher, err := w.newLauncher(text)
		if err != nil {
			return nil, err
		}
		o.Launcher = launcher
		o.SpareBytes = workerjobs.SpareBytesOf(w.scratchDir, launcher.Template)
		w.collect(w.mgr.Add(launcher))
	}
	return worker.NewQueue(o), nil
}

func (w *wiring) newLauncher(text string) (*workerjobs.Launcher, error) {
	template, err := workerjobs.ParseTemplate(text)
	if err != nil {
		return nil, fmt.Errorf("%s is not a Pod template for workers: %w", templateVariable, err)
	}
	o := workerjobs.Options{
		Client:     w.Client,
		Reader:     w.Uncached,
		Namespace:  w.namespace,
		Template:   template,
		Resolve:    w.resolve,
		Now:        time.Now,
		MaxMemory:  w.workers.maxMemory,
		MaxScratch: cmp.Or(w.workers.maxScratch, max(defaultWorkerScratch, w.scratchLimit)),
	}
	o.BackgroundPriorityClass = os.Getenv(backgroundClassVariable)

	// The controller's Pod owns the worker Jobs, so that they are deleted with it.
	name := os.Getenv("POD_NAME")
	uid := os.Getenv("POD_UID")
	if name != "" && uid != "" {
		o.Owners = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: name, UID: types.UID(uid)}}
	}
	return workerjobs.New(o)
}
