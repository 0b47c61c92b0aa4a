package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
)

func TestAPolicyAgainstInstallToolsRefusesAReplaceOnlyWithAnOperatorThatHasIt(t *testing.T) {
	t.Parallel()
	for name, requires := range map[string]string{
		"the volume":    "!object.spec.?volumes.orValue([]).exists(v, has(v.emptyDir))",
		"the container": "!object.spec.?initContainers.orValue([]).exists(c, c.name == 'install-tools')",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			kinds := meta.NewDefaultRESTMapper(nil)
			f.operatorImages = etcdoperator.Capabilities{Mapper: kinds}.Images
			f.setupSingleMember("r")
			f.setOptions("r", map[string]any{"dryRun": true})
			policy.Rule{Operation: admissionv1.Create, Resource: "pods", Requires: requires}.Enforce(t, f.admin, f.ns)
			require.Equal(t, "True/DryRun", condition(f.finish("r"), "Ready"), "operator v0.5.4")

			kinds.Add(etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag"), meta.RESTScopeNamespace)
			f.create(newJob("again"))

			job := f.requireRefusedBefore("again", backupsv1alpha1.ReasonMembersNotAdmitted, "delete EtcdCluster")
			require.Contains(t, job.Status.Message, policy.Denial)
		})
	}
}
