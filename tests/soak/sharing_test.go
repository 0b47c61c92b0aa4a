package soak

import (
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

func childNamespace(parent string) string { return parent + "-child" }

// withdrawSharing gives the tenant a child whose application runs on its etcd. The owner stops sharing the etcd, and then shares it again.
// The child has no Plan, and its status must show both changes.
func withdrawSharing(r *run, t *tenant) {
	r.beginOutage(t)
	r.setSharing(t, `"true"`)
	application := r.createChildApplication(t)
	child := application.tenant
	backUp(r, t)
	backup := r.awaitApplicationProtected(child)

	r.setSharing(t, pick(r.rand, []string{`"false"`, "null"}))
	r.await(promisesAreKept, func() error {
		err := r.dryRunApplication(child, backup)
		if err == nil {
			return fmt.Errorf("%s does not share its etcd, but %s can restore", t.Namespace, child.Namespace)
		}
		if !strings.Contains(err.Error(), backupsv1alpha1.ReasonEtcdNotShared) {
			return err
		}
		return nil
	})
	r.awaitTrueVerdict(func() error {
		s := r.applicationStatus(child)
		if s.good {
			return fmt.Errorf("the status of %s has exited with 0, but its restore is refused with EtcdNotShared", child.Namespace)
		}
		r.logf("%s has the problems %q", child.Namespace, s.Problems)
		return nil
	})

	r.setSharing(t, `"true"`)
	r.awaitApplicationProtected(child)
	r.deleteControlPlane(application)
	t.deletedChildren++
	r.setSharing(t, "null")
}

// setSharing sets the annotation of the tenant's Plan to a JSON value.
func (r *run) setSharing(t *tenant, value string) {
	plan := &backupsv1alpha1.Plan{ObjectMeta: t.named(planName)}
	r.must(t.Client.Patch(r.ctx, plan, mergePatch(`{"metadata":{"annotations":{"cozy-etcd.io/descendants.enabled":%s}}}`, value)))
}

// createChildApplication creates a control plane with some data, in a namespace that inherits the tenant's etcd as on Cozystack.
func (r *run) createChildApplication(parent *tenant) *controlPlane {
	namespace := &corev1.Namespace{
		Name:   childNamespace(parent.Namespace),
		Labels: map[string]string{"namespace.cozystack.io/etcd": parent.Namespace}}
	r.must(client.IgnoreAlreadyExists(parent.Client.Create(r.ctx, namespace)))
	child := &tenant{
		Tenant:    &harness.Tenant{Platform: parent.Platform, Namespace: namespace.Name},
		dataStore: parent.dataStore,
	}
	child.etcd.Store(parent.etcd.Load())
	c := &controlPlane{tenant: child, name: controlPlaneNames[0], schema: r.jobName(), privateKeys: map[string]string{}}
	r.createControlPlane(c)
	r.must(r.env.ReportStarted(r.ctx, c.object()))
	r.writeNow(c, c.next)
	return c
}

// awaitApplicationProtected waits until an application's status is good, and returns its newest Backup, which must be restorable.
func (r *run) awaitApplicationProtected(t *tenant) (backup string) {
	r.await(statusIsTrue, func() error {
		if s := r.applicationStatus(t); !s.good {
			return fmt.Errorf("%s has a shared etcd with a Backup, but the problems %q", t.Namespace, s.Problems)
		}
		return nil
	})
	r.awaitTrueVerdict(func() error {
		s := r.applicationStatus(t)
		if !s.good {
			return fmt.Errorf("%s has a shared etcd with a Backup, but the problems %q", t.Namespace, s.Problems)
		}
		backup = s.NewestBackup
		if err := r.dryRunApplication(t, backup); err != nil {
			return fmt.Errorf("the status of %s has exited with 0, but its restore is refused: %w", t.Namespace, err)
		}
		return nil
	})
	return backup
}

func (r *run) dryRunApplication(t *tenant, backup string) error {
	_, err := r.plugin(t, "restore", backup, "--kubernetes", applicationName, "--dry-run")
	return err
}

// applicationStatus is the result of the command "status --kubernetes".
type applicationStatus struct {
	NewestBackup string
	Problems     []string

	good bool // the command has exited with 0
}

func (r *run) applicationStatus(t *tenant) applicationStatus {
	out, err := r.plugin(t, "status", "--kubernetes", applicationName, "-o", "json")
	if err != nil && !exitedWith(err, exitNegative) {
		r.broke(statusIsTrue, "%v", err)
	}
	s := applicationStatus{good: err == nil}
	r.must(json.Unmarshal(out, &s))
	return s
}
