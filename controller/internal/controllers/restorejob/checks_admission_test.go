package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
)

// requireInitLimits installs a policy that the running members meet, and the restore init container does not.
func (f *fixture) requireInitLimits() {
	f.t.Helper()
	rule := policy.Rule{
		Operation: admissionv1.Create,
		Resource:  "pods",
		Requires:  "object.spec.?initContainers.orValue([]).all(c, has(c.resources.limits))",
	}
	rule.Enforce(f.t, f.admin, f.ns)
}

func TestClusterIsKeptIfAPolicyWouldRejectTheRestoredMember(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithResources()
	f.requireInitLimits()
	before := f.cluster()
	f.create(newJob("refused"))
	ended := f.finish("refused")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonMembersNotAdmitted, condition(ended, "Stalled"), ended.Status.Message)
	require.Contains(t, ended.Status.Message, policy.Denial)
	require.Contains(t, ended.Status.Message, "a LimitRange with defaults")
	f.requireUntouched(before)

	f.limitRange(container(nil, nil, amounts("memory", "256Mi")))
	f.create(newJob("again"))
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

func TestClusterIsKeptIfSuchAPolicyIsAddedDuringTheRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithResources()
	before := f.cluster()
	f.create(newJob("late"))
	f.run("late", func(*backupsv1alpha1.RestoreJob) bool { return f.suspended() != nil })
	f.requireInitLimits()
	ended := f.finish("late")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonMembersNotAdmitted, condition(ended, "Stalled"), ended.Status.Message)
	require.Equal(t, before.GetUID(), f.cluster().GetUID())
	require.Nil(t, f.suspended(), "the release is resumed")
}
