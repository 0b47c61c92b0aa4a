package objects_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

func ownedPod(name string, controller bool) write {
	return write{"/a/pods/shop/" + name, fmt.Sprintf("{apiVersion: v1, kind: Pod, metadata: {namespace: shop, name: %s, "+
		"ownerReferences: [{kind: ReplicaSet, name: web, controller: %t}]}}", name, controller)}
}

func TestDiffFoldsObjectsThatHaveAController(t *testing.T) {
	before := fakeSnapshot(t, defaultNamespace("/a/"), ownedPod("old", true), ownedPod("orphaned", true))
	after := fakeSnapshot(t, defaultNamespace("/a/"), ownedPod("new", true), ownedPod("orphaned", false))
	differs := func(args ...string) result {
		return run(t, command.ExitFailed, append([]string{"diff", before, after}, args...)...)
	}
	const folded = "Objects with a controller differ: pods (2). Name their type to list them."

	assert.Equal(t, []string{"/a/ pods shop orphaned changed", folded}, differs("--names").rows())
	assert.Equal(t, differs("--names"), differs("-N", "shop"))
	assert.Len(t, differs("pods").rows(), 3)
	assert.Equal(t, 3, strings.Count(differs("--names", "-o", "json").stdout, `"change"`))

	after = fakeSnapshot(t, defaultNamespace("/a/"), ownedPod("new", true), ownedPod("orphaned", true))
	assert.Equal(t, folded+"\n", differs("--names").stdout)
}

func TestHistoryFoldsChangesOfTheStatusAlone(t *testing.T) {
	web := func(wanted, ready int) write {
		return object("/uid-1/deployments/shop/web", "apps/v1", "Deployment",
			fmt.Sprintf("spec: {replicas: %d}, status: {readyReplicas: %d}", wanted, ready))
	}
	f := newFakeEtcd(t)
	f.write(web(1, 0), web(1, 1), web(2, 0), web(2, 2))

	for _, args := range []string{"history deploy/web", "history deploy/web -N shop --control-plane prod"} {
		r := f.run(0, args)
		assert.Contains(t, r.stdout, "14:04:00Z 4 Created\n14:06:00Z 6 Changed spec.replicas, status.readyReplicas\n"+
			"Not listed: 2 changes of the status alone.")
		assert.NotContains(t, r.stderr, "The complete history follows")
	}
	assert.Equal(t, 3, strings.Count(f.run(0, "history deploy/web -o json").stdout, `"Changed"`))
}
