package opsrequest

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

func (fakeConn) AuthEnabled(context.Context) (bool, error) { return false, nil }

// isolatedDialer connects to members whose authentication is on.
type isolatedDialer struct{ *fakeCluster }

func (d isolatedDialer) DialMaintenance(t etcd.Target) (etcd.Maintenance, error) {
	return isolatedConn{d.dial(t)}, nil
}

type isolatedConn struct{ fakeConn }

func (isolatedConn) AuthEnabled(context.Context) (bool, error) { return true, nil }

func TestAnIsolatedEtcdKeepsAVersionThatCanIsolate(t *testing.T) {
	for name, c := range map[string]struct {
		isolated bool
		version  string
		phase    opsv1alpha1.Phase
	}{
		"a version that cannot isolate": {true, "3.6.13", opsv1alpha1.Denied},
		"a version with the bypass":     {true, "3.6.17", opsv1alpha1.Denied},
		"a later version":               {true, "3.6.19", opsv1alpha1.Successful},
		"without authentication":        {false, "3.6.11", opsv1alpha1.Successful},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeCluster(t, 3)
			rollOut := func(version string, phase opsv1alpha1.Phase) *opsv1alpha1.EtcdOpsRequest {
				f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = version })
				cluster := &etcdv1alpha2.EtcdCluster{}
				cluster.ObjectMeta = metav1.ObjectMeta{Namespace: tenant, Name: "etcd", UID: "cluster"}
				r := rolloutdiff.Edit{Type: opsv1alpha1.UpdateVersion, Wanted: version}.Request(cluster)
				r.UID = "r"
				r.Spec.Timeout = &metav1.Duration{Duration: requestTimeout}
				metav1.SetMetaDataAnnotation(&r.ObjectMeta, opsv1alpha1.AnnotationApproved, opsv1alpha1.ChangesAutomatic)
				f.must(f.store.Create(f.Context(), r))
				t.Log(f.requirePhases(phase))
				return r
			}
			f.must(f.store.Delete(f.Context(), rollOut("3.6.18", opsv1alpha1.Successful)))
			if c.isolated {
				f.controller.Dialer = isolatedDialer{f}
			}

			rollOut(c.version, c.phase)
			for _, m := range f.members() {
				changed := f.pod(m.Name).Annotations["version"] == c.version
				require.Equal(t, c.phase == opsv1alpha1.Successful, changed, m.Name)
			}
		})
	}
}
