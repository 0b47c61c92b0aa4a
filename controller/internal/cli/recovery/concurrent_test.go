package recovery

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// Kamaji keeps its finalizers while the etcd is gone, so the deletion cannot end before the recovery.
func TestATerminatingChildNamespaceDoesNotHoldUpItsParentsEtcd(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		ofParent := nameIn(parentTenant, "prod")
		ofChild := nameIn(childTenant, "prod")
		c.install(parentTenant, withoutLog)
		c.create(parentTenant, ofParent)
		c.create(parentTenant, ofChild)
		child := &corev1.Namespace{
			Name:       childTenant,
			Labels:     labelsOf(childTenant),
			Finalizers: []string{"example.com/held"}}
		c.add(child)
		c.drop(child)

		r := c.mustRun(command.ExitFailed, recoverAllArgs)

		require.Contains(t, r.output, "run this command again once it is gone")
		c.requireNewest(parentTenant, ofParent)
		require.Empty(t, c.etcdOf(ofChild))
	})
}

func TestAControlPlaneThatAnotherClientCreatesMeanwhileMustHaveItsData(t *testing.T) {
	for name, test := range map[string]struct {
		schema   string
		exitCode int
	}{
		"the same schema": {schema: schemaFor(prod), exitCode: 0},
		"another schema":  {schema: "other", exitCode: command.ExitFailed},
	} {
		t.Run(name, func(t *testing.T) {
			withStandby(t, func(t *testing.T, c *fakeStandby) {
				c.install("a", withoutLog)
				c.create("a", prod)
				c.beforeCreate = func(o client.Object) {
					if _, isRestore := o.(*backupsv1alpha1.RestoreJob); !isRestore {
						return
					}
					fromGit := kamaji.WholeControlPlane()
					fromGit.SetNamespace(prod.Namespace)
					fromGit.SetName(prod.Name)
					fromGit.Object["spec"] = map[string]any{"dataStore": "a", "dataStoreSchema": test.schema}
					c.add(fromGit)
				}

				r := c.mustRun(test.exitCode, []string{"-A", "--yes", "--mirror=offsite", "--apply"})

				isReported := strings.Contains(r.output, "another client has created it")
				require.Equal(t, test.exitCode != 0, isReported, r.output)
			})
		})
	}
}
