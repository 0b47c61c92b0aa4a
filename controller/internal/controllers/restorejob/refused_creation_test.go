package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Where a creation finds neither namespace nor kind, there is nothing to read anew: it is tried again with back-off. A patch finds its object gone, and looks.
func TestNotFoundIsNoConflictForACreation(t *testing.T) {
	clusters := schema.GroupResource{Group: "etcd-operator.cozystack.io", Resource: "etcdclusters"}
	gone := apierrors.NewNotFound(clusters, "etcd")
	require.Equal(t, fault.Transient, fault.ClassOf(classifyCreateError(gone, "recreate")))
	require.True(t, apierrors.IsNotFound(classifyCreateError(gone, "recreate")))
	require.Equal(t, fault.Conflict, fault.ClassOf(statemachine.ClassifyAPIError(gone, backupsv1alpha1.ReasonInternalError, "patch")))
	require.Equal(t, fault.Conflict, fault.ClassOf(classifyCreateError(apierrors.NewAlreadyExists(clusters, "etcd"), "recreate")))
	require.Equal(t, fault.Terminal, fault.ClassOf(classifyCreateError(apierrors.NewBadRequest("no"), "recreate")))
	require.NoError(t, classifyCreateError(nil, "recreate"))
}
