package rolloutdiff

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func memory(requested, limited string) corev1.ResourceRequirements {
	r := corev1.ResourceRequirements{}
	if requested != "" {
		r.Requests = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(requested)}
	}
	if limited != "" {
		r.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(limited)}
	}
	return r
}

func running(version string, resources corev1.ResourceRequirements, options *etcdv1alpha2.EtcdOptions) []Member {
	m := &etcdv1alpha2.EtcdMember{Name: "etcd-a"}
	m.Spec.Version = version
	m.Spec.Resources = resources
	m.Spec.Options = options
	return []Member{MemberOf(m, nil)}
}

func TestEquivalentValuesAreNotEdits(t *testing.T) {
	type options = etcdv1alpha2.EtcdOptions
	for name, c := range map[string]struct{ want, has options }{
		"hours":         {options{AutoCompactionMode: "periodic", AutoCompactionRetention: "1"}, options{AutoCompactionRetention: "60m"}},
		"no compaction": {options{AutoCompactionMode: "revision", AutoCompactionRetention: "0"}, options{}},
		"default quota": {options{QuotaBackendBytes: ptr.To[int64](2 << 30)}, options{QuotaBackendBytes: ptr.To[int64](0)}},
		"leading zeros": {
			options{AutoCompactionMode: "revision", AutoCompactionRetention: "0100"},
			options{AutoCompactionMode: "revision", AutoCompactionRetention: "100"},
		},
	} {
		require.Empty(t, Edits(etcdv1alpha2.EtcdClusterSpec{Options: &c.want}, running("", memory("", ""), &c.has)), name)
	}
	for _, r := range [][2]corev1.ResourceRequirements{
		{memory("1Gi", "1Gi"), memory("", "1024Mi")}, {memory("0.5Gi", "1073741824"), memory("512Mi", "1Gi")},
		{{Requests: corev1.ResourceList{}}, {}},
	} {
		require.Empty(t, Edits(etcdv1alpha2.EtcdClusterSpec{Resources: r[0]}, running("", r[1], nil)), "%v", r)
	}
}

func TestEditsComeInOrder(t *testing.T) {
	want := etcdv1alpha2.EtcdClusterSpec{Version: "3.6.16", Resources: memory("", "1Gi")}
	want.Options = &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: ptr.To[int64](4 << 30)}
	want.Storage.Size = resource.MustParse("8Gi")
	members := running("3.6.11", memory("", "512Mi"), nil)
	members[0].Claim = &corev1.PersistentVolumeClaim{}
	members[0].Claim.Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("4Gi")}
	edits := Edits(want, members)
	var order []opsv1alpha1.Type
	names := map[string]bool{}
	for _, e := range edits {
		order = append(order, e.Type)
		for _, uid := range []types.UID{"before", "restored"} {
			r := e.Request(&etcdv1alpha2.EtcdCluster{Name: "etcd", UID: uid})
			names[r.Name] = true
		}
	}
	require.Equal(t, []opsv1alpha1.Type{
		opsv1alpha1.VolumeExpansion, opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion,
	}, order)
	require.Len(t, names, 8, "a restored cluster gets requests of its own")
}

func TestPendingVolumeIsNotAnEdit(t *testing.T) {
	members := running("3.6.11", memory("", ""), nil)
	members[0].Claim = &corev1.PersistentVolumeClaim{Status: corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimPending}}
	want := etcdv1alpha2.EtcdClusterSpec{Version: "3.6.11", Storage: etcdv1alpha2.StorageSpec{Size: resource.MustParse("8Gi")}}
	require.Empty(t, Edits(want, members))
}

func TestRepeatedEditGetsANewRequest(t *testing.T) {
	cluster := &etcdv1alpha2.EtcdCluster{Name: "etcd", UID: "u"}
	edit := Edit{Type: opsv1alpha1.UpdateVersion, Wanted: "3.6.16"}
	first := edit.Request(cluster)
	first.UID = "first"
	for phase, again := range map[opsv1alpha1.Phase]bool{
		"": false, opsv1alpha1.Progressing: false, opsv1alpha1.Failed: false, opsv1alpha1.Denied: false, opsv1alpha1.Successful: true,
	} {
		first.Status.Phase = phase
		second := edit.Request(cluster, *first)
		require.Equal(t, again, second.Name != first.Name && second.UID == "", "%q", phase)
		if again {
			second.Status.Phase = phase
			third := edit.Request(cluster, *first, *second)
			require.NotContains(t, []string{first.Name, second.Name}, third.Name)
		}
	}
}

// A Pod can differ from its EtcdMember: a user patched only the member, or an autoscaler that is now off changed the Pod.
func TestEditsConsiderTheRunningPod(t *testing.T) {
	want := etcdv1alpha2.EtcdClusterSpec{Version: "3.6.16", Resources: memory("", "1Gi")}
	for name, c := range map[string]struct {
		runs string
		pod  func(*corev1.Container)
		edit opsv1alpha1.Type
	}{
		"old memory":   {"3.6.16", func(c *corev1.Container) { c.Resources = memory("", "512Mi") }, opsv1alpha1.VerticalScaling},
		"old flags":    {"3.6.16", func(c *corev1.Container) { c.Args = []string{"--snapshot-count=5"} }, opsv1alpha1.Reconfigure},
		"old version":  {"3.6.11", func(c *corev1.Container) { c.Image = "mirror/etcd:v3.6.11@sha256:00" }, opsv1alpha1.UpdateVersion},
		"stale status": {"3.6.11", func(*corev1.Container) {}, ""},
		"a digest":     {"3.6.16", func(c *corev1.Container) { c.Image = "mirror/etcd@sha256:00" }, ""},
		"defaults":     {"3.6.16", func(c *corev1.Container) { c.Resources.Limits[corev1.ResourceCPU] = resource.MustParse("1") }, ""},
	} {
		members := running(want.Version, want.Resources, nil)
		etcd := corev1.Container{Name: "etcd", Image: "etcd:v3.6.16", Resources: memory("1Gi", "1Gi")}
		c.pod(&etcd)
		members[0].Status.Version = c.runs
		members[0].Pod = &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "sidecar"}, etcd}}}
		var found opsv1alpha1.Type
		for _, e := range Edits(want, members) {
			found += e.Type
		}
		require.Equal(t, c.edit, found, name)
	}
}
