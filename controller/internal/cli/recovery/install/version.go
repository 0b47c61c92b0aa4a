package install

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// IsolationWarning is not empty if an etcd that had several control planes may return with a version that cannot
// isolate them. lostVersion has taken the snapshot. Only the restore finds out whether that has authentication.
func (p Planner) IsolationWarning(e Request, lostVersion string) string {
	if lostVersion == "" || rolloutdiff.SecurityFixFor(lostVersion) != "" {
		return "" // The lost etcd did not isolate them.
	}

	spec := decodeClusterSpec(e.ClusterSpec)
	if e.Cluster != nil {
		spec, _ = e.Cluster.Object["spec"].(map[string]any)
	}
	version, _, _ := unstructured.NestedString(spec, "version")
	recreatesTenants := p.Full && e.HasTenants
	installsStoredValues := p.Chart != "" || recreatesTenants

	var problem string
	switch {
	case rolloutdiff.SecurityFixFor(version) != "":
		problem = "its version is " + version + ", which cannot keep its control planes apart"
	case e.Cluster == nil && e.OfCozystack() && !installsStoredValues:
		problem = "Cozystack installs it with a default version, which may not keep its control planes apart"
	default:
		return ""
	}

	where := "its chart's values"
	if e.OfCozystack() {
		where = "its Etcd application"
	}
	return fmt.Sprintf("%s. If the snapshot has authentication, the restore is then refused. "+
		"Set version: %s in %s, as the lost etcd ran", problem, lostVersion, where)
}
