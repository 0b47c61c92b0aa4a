package gitops

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

// After an upgrade, the controller continues from the objects that the previous release left, and only adds an option for Argo CD.
func TestObjectsOfTheReleasedControllerAreUnderstood(t *testing.T) {
	for file, reason := range map[string]string{
		"current.json": gitopsv1alpha1.ReasonCurrent,
		"scaling.json": gitopsv1alpha1.ReasonWaitingForRequest,
		"denied.json":  gitopsv1alpha1.ReasonRequestFailed,
	} {
		raw, err := os.ReadFile(filepath.Join("testdata", "f25a9c6", file))
		require.NoError(t, err)
		var stored []*unstructured.Unstructured
		require.NoError(t, json.Unmarshal(raw, &stored))
		var objects []client.Object
		for _, o := range stored {
			objects = append(objects, o)
		}
		p := newFakePlatform(t, objects...)
		p.reconciler.Now = func() time.Time { return time.Time{} } // before any denial has expired
		cluster := p.cluster()
		requests := p.requests()
		require.Equal(t, reason, p.settle().Reason, file)
		cluster.Annotations[argoSyncOptions] += "," + argoNoDelete
		cluster.ResourceVersion = p.cluster().ResourceVersion
		require.Equal(t, cluster, p.cluster(), file)
		require.Equal(t, requests, p.requests(), file)
	}
}
