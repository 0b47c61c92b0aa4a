package opsrequest

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// takeOver starts a controller on a fixture. Each fixture holds all objects at a moment when a release, running against
// the fake cluster, had a request in progress.
func takeOver(t *testing.T, name string) *fakeCluster {
	t.Helper()
	raw, err := os.ReadFile("testdata/" + name + ".yaml")
	require.NoError(t, err)
	var fixture struct {
		Now     time.Time                    `json:"now"`
		Objects []*unstructured.Unstructured `json:"objects"`
	}
	require.NoError(t, yaml.Unmarshal(raw, &fixture))
	var objects []client.Object
	for _, o := range fixture.Objects {
		objects = append(objects, o)
	}
	f := emptyFakeCluster(t, objects...)
	f.now = fixture.Now
	f.created = 50
	f.restart()
	f.step()
	return f
}

func TestRequestsThatAReleaseBeganAreFinished(t *testing.T) {
	for name, phase := range map[string]opsv1alpha1.Phase{
		// The first member has just been stopped. In the rollback, it was stopped again, to get its old memory back.
		"4b81cf3f/update-version": opsv1alpha1.Successful,
		"4b81cf3f/replace-member": opsv1alpha1.Successful,
		"4b81cf3f/rollback":       opsv1alpha1.Failed,
	} {
		t.Run(name, func(t *testing.T) {
			f := takeOver(t, name)
			f.requirePhases(phase)
			require.Len(t, f.members(), 3)
			for _, m := range f.members() {
				require.Empty(t, m.Annotations[opsv1alpha1.AnnotationUnderWay], m.Name)
				require.Equal(t, f.cluster().Spec.Version, m.Spec.Version, m.Name)
				require.Equal(t, "512Mi", memoryOf(f.pod(m.Name)), m.Name)
			}
		})
	}
}
