package helmcontroller

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"helm.sh/helm/v3/pkg/action"
	"helm.sh/helm/v3/pkg/release"
	"helm.sh/helm/v3/pkg/storage/driver"
)

// labelMethod on a release record stores the apply method, which Helm 4 stores in the record itself.
const labelMethod = "cozy-etcd.io/apply-method"

func (r *run) storageNamespace() string {
	if ns := r.hr.Status.StorageNamespace; ns != "" {
		return ns
	}
	if ns := r.hr.Spec.StorageNamespace; ns != "" {
		return ns
	}
	return r.hr.Namespace
}

func (r *run) namespace() string {
	if ns := r.hr.Spec.TargetNamespace; ns != "" {
		return ns
	}
	return r.hr.Namespace
}

func (r *run) releaseName() string {
	switch {
	case r.hr.Spec.ReleaseName != "":
		return r.hr.Spec.ReleaseName
	case r.hr.Spec.TargetNamespace != "":
		return r.hr.Spec.TargetNamespace + "-" + r.hr.Name
	}
	return r.hr.Name
}

func (r *run) maxHistory() int {
	if r.hr.Spec.MaxHistory != nil {
		return *r.hr.Spec.MaxHistory
	}
	return 5
}

func (r *run) configuration(ctx context.Context, s step, serverSide, migrate bool) (*action.Configuration, error) {
	return r.c.sdk.configuration(r.storageNamespace(), r.namespace(), clientOptions{
		ctx:        ctx,
		serverSide: serverSide,
		migrate:    migrate,
		health:     r.hr.Spec.HealthCheckExprs,
		log:        func(string, ...any) {},
		strike:     func(at Stage) error { return r.strike(ctx, s, at) },
	})
}

// runStep runs one step and records its result in the status. A Helm failure is a result, not a reconcile error.
func (r *run) runStep(ctx context.Context, s step) error {
	before := len(r.hr.Status.History)
	var err error
	switch s {
	case stepInstall:
		r.hr.Status.LastAttemptedReleaseAction = string(s)
		err = r.install(ctx)
	case stepUpgrade:
		r.hr.Status.LastAttemptedReleaseAction = string(s)
		err = r.upgrade(ctx)
	case stepRollback:
		err = r.rollback(ctx)
	case stepUninstall:
		err = r.uninstall(ctx)
	case stepUnlock:
		return r.unlock(ctx)
	case stepCorrect:
		return r.correct(ctx)
	}
	if observed := r.observe(ctx); observed != nil {
		return observed
	}
	neverRecorded := len(r.hr.Status.History) == 0 && before == 0
	if err != nil && neverRecorded && s == stepInstall {
		r.count(s)
		released(r.hr, s, err, err.Error())
		return err // rendering failed before a record was created, so the state would stay Absent; retry with back-off
	}
	r.recordResult(s, err)
	return nil
}

func (r *run) recordResult(s step, err error) {
	message := fmt.Sprintf("Helm %s succeeded for release %s/%s", s, r.namespace(), r.releaseName())
	if err != nil {
		message = fmt.Sprintf("Helm %s failed for release %s/%s: %v", s, r.namespace(), r.releaseName(), err)
	}
	r.c.opts.Log("HelmRelease %s/%s: %s", r.hr.Namespace, r.hr.Name, message)
	if s.remediates() {
		remediated(r.hr, s, err, message)
		return
	}
	if err != nil {
		r.count(s)
	} else {
		r.hr.Status.Failures = 0
		r.hr.Status.InstallFailures = 0
		r.hr.Status.UpgradeFailures = 0
	}
	released(r.hr, s, err, message)
}

func (r *run) count(s step) {
	r.hr.Status.Failures++
	if s == stepInstall {
		r.hr.Status.InstallFailures++
	} else {
		r.hr.Status.UpgradeFailures++
	}
}

func (r *run) install(ctx context.Context) error {
	serverSide := r.c.opts.Mode == ServerSide
	spec := r.hr.Spec.Install
	if serverSide && spec != nil && spec.ServerSideApply != nil {
		serverSide = *spec.ServerSideApply
	}
	cfg, err := r.configuration(ctx, stepInstall, serverSide, false)
	if err != nil {
		return err
	}
	a := action.NewInstall(cfg)
	a.ReleaseName = r.releaseName()
	a.Namespace = r.namespace()
	a.Timeout = r.timeout()
	a.Wait = spec == nil || !spec.DisableWait
	a.WaitForJobs = a.Wait
	a.TakeOwnership = true
	a.Replace = true
	a.Labels = methodLabel(serverSide)
	a.PostRenderer = originLabels{r.hr.Name, r.hr.Namespace}
	_, err = a.RunWithContext(ctx, r.chart, maps.Clone(r.values))
	return err
}

func (r *run) upgrade(ctx context.Context) error {
	serverSide, before, err := r.upgradeMethod(ctx)
	if err != nil {
		return err
	}
	cfg, err := r.configuration(ctx, stepUpgrade, serverSide, serverSide && !before)
	if err != nil {
		return err
	}

	a := action.NewUpgrade(cfg)
	spec := r.hr.Spec.Upgrade
	a.Namespace = r.namespace()
	a.Timeout = r.timeout()
	a.ResetValues = true
	a.MaxHistory = r.maxHistory()
	a.Wait = spec == nil || !spec.DisableWait
	a.Force = spec != nil && spec.Force && !serverSide // server-side apply has no use for it
	a.WaitForJobs = a.Wait
	a.TakeOwnership = true
	a.Labels = methodLabel(serverSide)
	a.PostRenderer = originLabels{r.hr.Name, r.hr.Namespace}
	_, err = a.RunWithContext(ctx, r.releaseName(), r.chart, maps.Clone(r.values))
	return err
}

// upgradeMethod resolves "auto", the default: the method of the last release.
func (r *run) upgradeMethod(ctx context.Context) (serverSide, before bool, err error) {
	cfg, err := r.configuration(ctx, stepUpgrade, false, false)
	if err != nil {
		return false, false, err
	}
	last, err := cfg.Releases.Last(r.releaseName())
	if err != nil {
		return false, false, fmt.Errorf("read the release record: %w", err)
	}
	before = last.Labels[labelMethod] == "ssa"
	if r.c.opts.Mode == ClientSide {
		return false, before, nil
	}
	if r.hr.Spec.Upgrade != nil {
		switch r.hr.Spec.Upgrade.ServerSideApply {
		case "enabled":
			return true, before, nil
		case "disabled":
			return false, before, nil
		}
	}
	return before, before, nil
}

func methodLabel(serverSide bool) map[string]string {
	if serverSide {
		return map[string]string{labelMethod: "ssa"}
	}
	return map[string]string{labelMethod: "csa"}
}

// rollback rolls back to the latest revision that was deployed before the failed one.
func (r *run) rollback(ctx context.Context) error {
	target := previous(r.hr)
	if target == nil {
		return errors.New("no earlier release to roll back to")
	}
	serverSide, before, err := r.upgradeMethod(ctx)
	if err != nil {
		return err
	}
	cfg, err := r.configuration(ctx, stepRollback, serverSide, serverSide && !before)
	if err != nil {
		return err
	}
	a := action.NewRollback(cfg)
	a.Version = target.Version
	a.Timeout = r.timeout()
	a.Wait = true
	a.WaitForJobs = true
	a.MaxHistory = r.maxHistory()
	return a.Run(r.releaseName())
}

func (r *run) uninstall(ctx context.Context) error {
	cfg, err := r.configuration(ctx, stepUninstall, false, false)
	if err != nil {
		return err
	}
	a := action.NewUninstall(cfg)
	a.Timeout = r.timeout()
	a.Wait = true
	if spec := r.hr.Spec.Uninstall; spec != nil {
		a.Wait = !spec.DisableWait
		a.KeepHistory = spec.KeepHistory
		a.DeletionPropagation = spec.DeletionPropagation
	}
	_, err = a.Run(r.releaseName())
	if errors.Is(err, driver.ErrReleaseNotFound) {
		return nil
	}
	return err
}

// unlock marks an interrupted action as failed, so that the next one can start.
func (r *run) unlock(ctx context.Context) error {
	cfg, err := r.configuration(ctx, stepUnlock, false, false)
	if err != nil {
		return err
	}
	last, err := cfg.Releases.Last(r.releaseName())
	if err != nil {
		return err
	}
	last.SetStatus(release.StatusFailed, "Release unlocked from stale pending state")
	if err := cfg.Releases.Update(last); err != nil {
		return err
	}
	return r.observe(ctx)
}
