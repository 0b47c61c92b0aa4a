package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// MakeStorePrivate gives the private store the second account, and revokes the first, which the tenants have.
func (p *platform) MakeStorePrivate(ctx context.Context) error {
	secret := p.S3.Secret(harness.SystemNamespace, className+"-store")
	secret.StringData = map[string]string{"AWS_ACCESS_KEY_ID": p.accounts[1][0], "AWS_SECRET_ACCESS_KEY": p.accounts[1][1]}
	if err := p.Client.Create(ctx, secret); err != nil {
		return err
	}
	_, err := p.SwitchToPrivateStore(ctx, className)

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, namespace := range tenantNames {
		p.revoked[namespace] = p.accounts[0][0]
	}
	return err
}

// switchToPrivateStore lets running jobs end, switches the strategy, and waits until each change log has an encrypted base.
func switchToPrivateStore(r *run, _ *tenant) {
	r.await(settles, func() error {
		if slices.ContainsFunc(r.tenants, func(t *tenant) bool { return len(r.status(t).Operations) > 0 }) {
			return errors.New("a job is running")
		}
		return nil
	})
	r.must(r.env.MakeStorePrivate(r.ctx))

	isEncryptedBase := func(b backupsv1alpha1.Backup) bool {
		return b.Annotations[backupsv1alpha1.AnnotationChangeLog] != "" && backupstrategy.S3Object{Key: storedKey(b)}.Encrypted()
	}
	for _, t := range r.tenants {
		r.await(settles, func() error {
			if !slices.ContainsFunc(r.backups(t), isEncryptedBase) {
				return fmt.Errorf("%s has no encrypted base", t.Namespace)
			}
			return nil
		})
	}
}

// restoreReleasedLog restores the last moment that the release has logged.
func restoreReleasedLog(r *run, t *tenant) {
	r.mustRestore(t, t.moment(t.loggedByRelease), "--method=Live", t.includeAll())
}

// restoreReleasedBackup restores the tenant's first manual Backup, which the release must have taken.
func restoreReleasedBackup(r *run, t *tenant) {
	if len(t.backups) == 0 || t.backups[0].to.After(t.loggedByRelease) {
		r.must(fmt.Errorf(`%s needs the step "backup" before the step "upgrade"`, t.Namespace))
	}
	r.mustRestore(t, t.backups[0], r.replaceAll(t)...)
}

func (r *run) mustRestore(t *tenant, from source, flags ...string) {
	if !r.restore(t, from, t.controlPlanes, selection{}, flags...) {
		r.broke(promisesAreKept, "%s cannot restore %s", t.Namespace, from.argument())
	}
}
