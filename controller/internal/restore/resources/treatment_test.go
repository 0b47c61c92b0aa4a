package resources

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/discovery"

	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestEveryTypeThatTheAPIServerStoresHasATreatment(t *testing.T) {
	bin := filepath.Dir(snapshots.Tool(t, "kube-apiserver"))
	server, err := kube.Start(t.Context(), kube.Options{Dir: t.TempDir(), Bin: bin})
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	lists, err := discovery.NewDiscoveryClientForConfigOrDie(server.Config).ServerPreferredResources()
	require.NoError(t, err)
	require.NotEmpty(t, lists)
	for _, list := range lists {
		group, _, _ := strings.Cut(list.GroupVersion, "/")
		for _, r := range list.APIResources {
			_, listed := treatments[r.Name]
			_, listedWithGroup := treatments[r.Name+"."+group]
			assert.True(t, listed || listedWithGroup || !slices.Contains(r.Verbs, "watch"), "add %s of %s to the table", r.Name, group)
			if slices.Contains(r.Verbs, "watch") {
				assert.Equal(t, r.Kind, KindOf(BuiltIn(r.Name)), "the kind of %s", r.Name)
			}
		}
	}
}
