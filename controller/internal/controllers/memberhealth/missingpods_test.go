package memberhealth

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// fakeLabelPolicy answers dry runs, and refuses objects without the label team.
func fakeLabelPolicy(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
	if o.GetLabels()["team"] != "" {
		return nil
	}
	return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New("it needs the label team"))
}

func TestARestartIsAdvisedOnceItWouldLetTheMemberStart(t *testing.T) {
	for label, want := range map[string]string{
		"other": "it starts automatically once the cause is gone",
		"team":  "run: kubectl cozy-etcd ops restart --etcd=etcd -n tenant",
	} {
		t.Run(label, func(t *testing.T) {
			cluster := &etcdv1alpha2.EtcdCluster{Namespace: "tenant", Name: "etcd"}
			member := etcdoperator.NewMember(cluster)
			member.UID = "member"
			member.Status.MemberID = "1"
			claim := etcdoperator.MemberClaim(member)
			claim.Name = "data"
			cluster.Spec.AdditionalMetadata = &etcdv1alpha2.AdditionalMetadata{Labels: map[string]string{label: "a"}}
			c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(cluster, member, claim).
				WithInterceptorFuncs(interceptor.Funcs{Create: fakeLabelPolicy}).Build()
			r := &MissingPods{Client: c, Checks: &preflight.Checks{Reader: deps.Uncached{Reader: c}, Writer: c}}

			require.NoError(t, r.explain(t.Context(), member, time.Minute))

			cause := member.Annotations[opsv1alpha1.AnnotationPodMissing]
			require.Contains(t, cause, "it needs the label team")
			require.Contains(t, cause, want)
		})
	}
}
