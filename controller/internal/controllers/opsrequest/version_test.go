package opsrequest

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

func TestTheApprovalOfAPatchUpgradeDoesNotCoverANewerMinorVersion(t *testing.T) {
	for name, c := range map[string]struct {
		started, missing bool
		later            string
		phase            opsv1alpha1.Phase
		versions         []string
	}{
		"before the start":      {false, false, "3.7.0", opsv1alpha1.Denied, []string{"3.6.11", "3.6.11", "3.6.11"}},
		"during a restart":      {true, false, "3.7.0", opsv1alpha1.Failed, []string{"3.6.16", "3.6.11", "3.6.11"}},
		"with a missing image":  {true, true, "3.7.0", opsv1alpha1.Failed, []string{"3.6.11", "3.6.11", "3.6.11"}},
		"another patch version": {true, true, "3.6.17", opsv1alpha1.Successful, []string{"3.6.17", "3.6.17", "3.6.17"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeCluster(t, 3)
			f.neverStarts = func(pod *corev1.Pod) bool { return c.missing && pod.Annotations["version"] == "3.6.16" }
			f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.6.16" })
			cluster := &etcdv1alpha2.EtcdCluster{Namespace: tenant, Name: "etcd", UID: "cluster"}
			r := rolloutdiff.Edit{Type: opsv1alpha1.UpdateVersion, Wanted: "3.6.16"}.Request(cluster)
			r.UID = "r"
			r.Spec.Timeout = &metav1.Duration{Duration: requestTimeout}
			metav1.SetMetaDataAnnotation(&r.ObjectMeta, opsv1alpha1.AnnotationApproved, opsv1alpha1.ChangesAutomatic)
			f.must(f.store.Create(f.Context(), r))
			edit := func(string) { f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = c.later }) }
			if c.started {
				f.once(f.evicted, edit)
			} else {
				edit("")
			}

			t.Log(f.requirePhases(c.phase))
			var versions []string
			for _, m := range f.members() {
				versions = append(versions, f.pod(m.Name).Annotations["version"])
			}
			require.ElementsMatch(t, c.versions, versions)
		})
	}
}
