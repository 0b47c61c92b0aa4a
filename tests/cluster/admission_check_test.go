package cluster

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const imagePolicy = `
kind: ValidatingAdmissionPolicy
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
  validations:
    - message: this image is not allowed
      expression: "!object.spec.containers.exists(c, c.image.contains('etcd-controller'))"
---
kind: ValidatingAdmissionPolicyBinding
spec: {policyName: %[1]s, validationActions: [Deny]}
`

func TestAdmissionOfTheControllerImageIsChecked(t *testing.T) {
	owner := connectParallel(t).installLight(t, map[string]any{"replicas": 1}).newPlugin()
	owner.protect()
	owner.awaitExit(0, "found no obstacle to recreating 1 running etcd", "check", "-n", owner.namespace)

	owner.createPolicy(fmt.Sprintf(imagePolicy, owner.namespace))
	owner.awaitExit(exitFailed, backupsv1alpha1.ReasonDownloadNotChecked, "check", "-n", owner.namespace)

	// This follows the advice of the finding.
	skip := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"true"}}}`, backupsv1alpha1.AnnotationSkipDownloadCheck)
	etcd := &etcdv1alpha2.EtcdCluster{ObjectMeta: owner.meta(release)}
	require.NoError(t, owner.Patch(t.Context(), etcd, client.RawPatch(types.MergePatchType, skip)))
	owner.awaitExit(0, "", "check", "-n", owner.namespace)
}
