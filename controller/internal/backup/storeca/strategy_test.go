package storeca

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestTheOperatorGetsTheOneSettingThatWorksInTheNamespace(t *testing.T) {
	type settings = backupstrategy.StoreTLS
	onlyCA := settings{CASecretName: "ca", CASecretKey: "ca.crt"}
	both := settings{CASecretName: "ca", CASecretKey: "ca.crt", SkipVerify: true}
	skip := settings{SkipVerify: true}

	for name, c := range map[string]struct {
		configured, want     settings
		hasCA, prunes, ownCA bool
		refusal              string
	}{
		"a CA":                       {configured: onlyCA, hasCA: true, want: onlyCA},
		"both, and a CA":             {configured: both, hasCA: true, want: onlyCA},
		"both, and no CA":            {configured: both, want: skip},
		"a missing CA":               {configured: onlyCA, refusal: `Secret "ca", which namespace tenant lacks`},
		"a missing CA, and a bundle": {configured: onlyCA, ownCA: true},
		"v0.5.6":                     {configured: skip, prunes: true, refusal: "Upgrade it to v0.6.0"},
		"v0.5.6, and a bundle":       {configured: both, hasCA: true, prunes: true, ownCA: true},
		"v0.5.6, and no settings":    {prunes: true},
	} {
		t.Run(name, func(t *testing.T) {
			fakeCRD := func(_ context.Context, _ client.WithWatch, o client.Object, opts ...client.CreateOption) error {
				require.Contains(t, opts, client.DryRunAll)
				if c.prunes {
					o.(*etcdv1alpha2.EtcdSnapshot).Spec.Destination.S3.CASecretRef = nil
				}
				return nil
			}
			objects := fake.NewClientBuilder().WithScheme(api.NewScheme())
			if c.hasCA {
				objects.WithObjects(&corev1.Secret{Namespace: "tenant", Name: "ca", Data: map[string][]byte{"ca.crt": {1}}})
			}
			kube := objects.WithInterceptorFuncs(interceptor.Funcs{Create: fakeCRD}).Build()
			trust := &Trust{Client: kube, Reader: deps.Uncached{Reader: kube}}
			if c.ownCA {
				trust.Bundle = &Bundle{}
			}

			object := objectAt(startStore(t).URL)
			object.TLS = c.configured
			if c.refusal != "" {
				err := trust.PrepareRestore(t.Context(), "tenant", object, true)
				require.ErrorContains(t, err, c.refusal)
				require.Equal(t, fault.Terminal, fault.ClassOf(err))
				return
			}
			chosen, err := trust.OperatorTLS(t.Context(), "tenant", c.configured)
			require.NoError(t, err)
			require.Equal(t, c.want, chosen)
		})
	}
}
