package main

import (
	"os"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/autoscaler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/defrag"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/gitops"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/memberhealth"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/rollout"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// setupOps adds the member guard and the retention of the members' volumes. If the API server serves EtcdOpsRequests, it
// also adds the controllers that run or create such requests, and the retries of missing member Pods.
func (w *wiring) setupOps() {
	w.add("the member guard", deps.Unguarded, &memberhealth.MemberGuard{Common: w.Common})
	w.add("the retention of terminating claims' volumes", deps.Unguarded, &memberhealth.TerminatingClaims{Common: w.Common})
	if !w.serves(opsKind) {
		return
	}

	readers, err := w.volumeReaders()
	w.collect(err)
	checks := &preflight.Checks{Reader: w.Uncached, Writer: w.Client, Images: w.operator.Images}
	w.add("EtcdOpsRequests", deps.Unguarded, &opsrequest.Reconciler{
		Common:              w.Common,
		Dialer:              w.dialer,
		MemberClient:        w.connector(),
		Preflight:           checks,
		Operator:            w.operator,
		Locations:           w.sources,
		Objects:             w.verifier,
		Readers:             readers,
		ControllerNamespace: w.namespace,
		Restores: &restorejob.Planner{
			Tools:    w.restoreTools(),
			Verifier: w.verifier,
			Guard:    w.guard.Blocked,
		},
		Locks:        w.uncachedLocks(),
		Leases:       w.leases,
		Uninstalling: w.guard.HandBackMessage,
	})
	w.add("the rollout controller", deps.Unguarded, &rollout.Reconciler{
		Common:           w.Common,
		MaxChanging:      w.maxChanging,
		RestorableMinors: w.verifier.Workers.Local.Tools.Minors(),
		Images:           w.operator.Images,
	})
	w.add("scheduled defragmentation", deps.Unguarded, &defrag.Reconciler{
		Common:       w.Common,
		MemberClient: w.connector(),
	})
	w.add("the retries of missing Pods", deps.Unguarded, &memberhealth.MissingPods{Common: w.Common, Checks: checks})
}

// setupGitOps adds the controllers of GitOps Etcds and of their autoscalers. Each needs its own kind to be served, and
// also EtcdOpsRequests.
func (w *wiring) setupGitOps() {
	if !w.serves(gitopsKind) || !w.serves(opsKind) {
		return
	}
	autoscalers := w.serves(autoscalerKind)
	w.add("Etcds", deps.Unguarded, &gitops.Reconciler{
		Common:      w.Common,
		Locks:       w.uncachedLocks(),
		Autoscalers: autoscalers,
	})
	if autoscalers {
		w.add("EtcdAutoscalers", deps.Unguarded, &autoscaler.Reconciler{
			Common:  w.Common,
			Members: w.connector(),
			Usage:   w.dialer.Usage,
			Locks:   w.cachedLocks(),
		})
	}
}

func (w *wiring) connector() *members.Connector {
	return &members.Connector{Reader: w.Uncached, Dialer: w.dialer, TLS: members.FromSecrets(w.Uncached)}
}

// volumeReaders returns the launcher of the Pods that read the members' volumes. It returns nil unless the chart has
// set READER_IMAGE to the controller's image. The chart's admission policy allows no other image for those Pods.
func (w *wiring) volumeReaders() (*volumereader.Readers, error) {
	image := os.Getenv("READER_IMAGE")
	if image == "" {
		return nil, nil
	}
	return volumereader.New(volumereader.Options{
		Client:      w.Client,
		Reader:      w.Uncached,
		Resolve:     w.resolve,
		Now:         time.Now,
		Image:       image,
		PullSecrets: strings.Fields(os.Getenv("READER_PULL_SECRETS")),
	})
}
