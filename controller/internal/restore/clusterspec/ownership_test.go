package clusterspec

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestManagedFieldsConvergeIfAManagerOwnedOnlyOurAnnotation(t *testing.T) {
	withAnnotations := func(fields string) *unstructured.Unstructured {
		u := &unstructured.Unstructured{}
		u.SetManagedFields([]metav1.ManagedFieldsEntry{{
			Manager: "kubectl-annotate", Operation: metav1.ManagedFieldsOperationUpdate, FieldsType: "FieldsV1",
			FieldsV1: metav1.NewFieldsV1(`{"f:metadata":{"f:annotations":` + fields + `}}`),
		}})
		return u
	}
	captured := withAnnotations(`{".":{},"f:` + backupsv1alpha1.AnnotationRestored + `":{}}`)
	cp := &checkpoint.Checkpoint{Cluster: captured.Object}

	require.False(t, HasDesiredManagedFields(captured, cp))
	require.True(t, HasDesiredManagedFields(withAnnotations(`{}`), cp), `the API server stores {".":{}} as {}`)
}
