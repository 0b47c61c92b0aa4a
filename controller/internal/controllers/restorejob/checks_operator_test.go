package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
)

func TestAPolicyAgainstInstallToolsRefusesAReplace(t *testing.T) {
	t.Parallel()
	for name, requires := range map[string]string{
		"the volume":    "!object.spec.?volumes.orValue([]).exists(v, has(v.emptyDir))",
		"the container": "!object.spec.?initContainers.orValue([]).exists(c, c.name == 'install-tools')",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			policy.Rule{Operation: admissionv1.Create, Resource: "pods", Requires: requires}.Enforce(t, f.admin, f.ns)

			job := f.requireRefusedBefore("again", backupsv1alpha1.ReasonMembersNotAdmitted, "delete EtcdCluster")
			require.Contains(t, job.Status.Message, policy.Denial)
		})
	}
}

func TestAnOperatorWithoutTheKindEtcdDefragRefusesEachReplace(t *testing.T) {
	t.Parallel()
	for name, crashed := range map[string]int{"with a quorum": 0, "without a quorum": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.operatorSupported = etcdoperator.Capabilities{Mapper: meta.NewDefaultRESTMapper(nil)}.CheckSupported(t.Context())
			f.setupTenant("r")
			f.crashMembers(crashed)

			job := f.requireRefusedBefore("r", backupsv1alpha1.ReasonOperatorUnsupported, "delete EtcdCluster")
			require.Contains(t, job.Status.Message, "v0.5.6 or later")
		})
	}
}
