package strategy

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

func TestStrategyShowsWhetherKeysAreSealed(t *testing.T) {
	pair, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	for want, annotations := range map[string]map[string]string{
		"True Sealed":             {sealing.AnnotationRecipients: pair.Recipient().String()},
		"False NoRecipients":      {"cozy-etcd.io/secret-recipients": pair.Recipient().String()},
		"False RecipientsInvalid": {sealing.AnnotationRecipients: "ssh-rsa"},
	} {
		s := &strategyv1alpha1.Etcd{Name: "s", Annotations: annotations}
		c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(s).WithStatusSubresource(s).Build()
		r := &Reconciler{Client: c}
		_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s)})
		require.NoError(t, err)
		require.NoError(t, c.Get(t.Context(), client.ObjectKeyFromObject(s), s))
		got := meta.FindStatusCondition(s.Status.Conditions, "KeysSealed")
		require.NotNil(t, got)
		require.Equal(t, want, string(got.Status)+" "+got.Reason)
	}
}
