package helmcontroller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"helm.sh/helm/v3/pkg/chart"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// backOff is the delay before a retry after a remediation. It equals helm-controller's initial back-off.
const backOff = 750 * time.Millisecond

// run is one reconcile of a HelmRelease, with its chart and values.
type run struct {
	c      *Controller
	hr     *fluxv2.HelmRelease
	chart  *chart.Chart
	values map[string]any
	digest string // of the values
}

func (c *Controller) newRun(ctx context.Context, hr *fluxv2.HelmRelease) (*run, error) {
	ch, err := c.loadChart(hr)
	if err != nil {
		return nil, err
	}
	values, err := c.values(ctx, hr)
	if err != nil {
		return nil, err
	}

	r := &run{c: c, hr: hr, chart: ch, values: values, digest: configDigest(values)}
	st := &hr.Status
	st.StorageNamespace = r.storageNamespace()
	specChanged := st.LastAttemptedGeneration != hr.Generation
	chartChanged := st.LastAttemptedRevision != ch.Metadata.Version
	valuesChanged := st.LastAttemptedConfigDigest != r.digest
	if specChanged || chartChanged || valuesChanged {
		st.Failures = 0
		st.InstallFailures = 0
		st.UpgradeFailures = 0
	}
	st.LastAttemptedGeneration = hr.Generation
	st.LastAttemptedRevision = ch.Metadata.Version
	st.LastAttemptedConfigDigest = r.digest
	return r, nil
}

// toDesired runs steps until none is left. One reconcile runs each kind of step at most once: a release action and one
// remediation.
func (r *run) toDesired(ctx context.Context, forced bool, save func() error) (outcome, error) {
	taken := map[string]bool{}
	for {
		s, err := r.state(ctx)
		if err != nil {
			setReady(r.hr, metav1.ConditionFalse, "StateError", err.Error())
			return outcome{}, err
		}
		next, err := nextStep(r.hr, s, forced)
		switch {
		case errors.Is(err, errExhausted):
			return r.stalled(err), nil
		case err != nil:
			return outcome{}, err
		case next == stepNone:
			if s == inSync {
				r.keepHistory()
			}
			settled(r.hr)
			return outcome{observed: true, result: ctrl.Result{RequeueAfter: interval(r.hr)}}, nil
		case taken[next.kind()]:
			return r.again(), nil
		}
		r.begin(next)
		if err := save(); err != nil {
			return outcome{}, err
		}
		if err := r.runStep(ctx, next); err != nil {
			return outcome{}, err
		}
		forced = false
		taken[next.kind()] = true
		if next.remediates() {
			return r.again(), nil
		}
		if err := save(); err != nil {
			return outcome{}, err
		}
	}
}

func (r *run) begin(next step) {
	message := fmt.Sprintf("Running '%s' action with timeout of %s", next, r.timeout())
	setReconciling(r.hr, "Progressing", message)
	if next == stepInstall || next == stepUpgrade {
		setReady(r.hr, metav1.ConditionUnknown, "Progressing", message)
	}
	r.c.opts.Log("HelmRelease %s/%s: %s", r.hr.Namespace, r.hr.Name, message)
}

// again decides when to retry a failed action: after a short back-off if remediation has retries left, after the retry
// interval under RetryOnFailure, and never if the retries are exhausted.
func (r *run) again() outcome {
	active, failures := activeRemediation(r.hr)
	switch {
	case active == nil:
		setReconciling(r.hr, "ProgressingWithRetry", readyMessage(r.hr))
		return outcome{result: ctrl.Result{RequeueAfter: retryInterval(r.hr)}}
	case exhausted(active, failures):
		return r.stalled(errExhausted)
	}
	setReconciling(r.hr, "ProgressingWithRetry", readyMessage(r.hr))
	return outcome{result: ctrl.Result{RequeueAfter: backOff}}
}

func (r *run) stalled(err error) outcome {
	_, failures := activeRemediation(r.hr)
	setStalled(r.hr, "RetriesExceeded", fmt.Sprintf("Failed to %s after %d attempt(s): %v",
		r.hr.Status.LastAttemptedReleaseAction, failures, err))
	return outcome{observed: true}
}
