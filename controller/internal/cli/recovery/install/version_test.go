package install

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

func TestThePlanNamesTheVersionThatIsolatedControlPlanesNeed(t *testing.T) {
	const advice = "Set version: 3.6.18"
	lost := Request{
		ClusterSpec: `{"version":"3.6.18"}`}
	require.Empty(t, Planner{}.IsolationWarning(lost, "3.6.18"))

	reverted := lost
	reverted.ClusterSpec = `{"version":"3.6.11"}`
	require.Contains(t, Planner{}.IsolationWarning(reverted, "3.6.18"), advice)
	require.Empty(t, Planner{}.IsolationWarning(reverted, "3.6.11"), "it never isolated them")

	installed := lost
	installed.Cluster = &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"version": "3.6.11"}}}
	require.Contains(t, Planner{}.IsolationWarning(installed, "3.6.18"), advice)

	ofCozystack := lost
	ofCozystack.HasTenants = true
	ofCozystack.Document.HelmRelease = &sealing.Object{Labels: map[string]string{cozystack.LabelApplicationKind: "Etcd"}}
	require.Contains(t, Planner{}.IsolationWarning(ofCozystack, "3.6.18"), advice+" in its Etcd application")
	require.Empty(t, Planner{Full: true}.IsolationWarning(ofCozystack, "3.6.18"), "its stored values are installed")
}
