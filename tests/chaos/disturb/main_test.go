// Package disturb injects faults into each type of EtcdOpsRequest, on real members and while a client writes, and monitors the quorum.
package disturb

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	storagev1 "k8s.io/api/storage/v1"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

var platform *harness.Platform

// The initial StorageClass of members, and the target of a migration.
const firstClass, otherClass = "first", "other"

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "disturb", func(ctx context.Context, p *harness.Platform) error {
		platform = p
		for _, name := range []string{firstClass, otherClass} {
			class := &storagev1.StorageClass{
				Name: name, Provisioner: "cozy-etcd.test/loopback", AllowVolumeExpansion: new(true),
			}
			if err := p.Client.Create(ctx, class); err != nil {
				return err
			}
		}
		return p.InstallBackupClass(ctx)
	}))
}

// sample is what runs without DISTURB=all.
var sample = []string{"UpdateVersion 3.5 to 3.6/undisturbed", "Reconfigure/controller killed", "StorageMigration/member stays down"}

// Each request succeeds or fails with an expected reason. No acknowledged write is lost, and the controller never stops the leader or a
// member that the quorum needs.
func TestDisturbedRequests(t *testing.T) {
	var table strings.Builder
	table.WriteString("| request | disturbance | result | writes acknowledged | refused | longest gap | quorum probes | without quorum |\n")
	for _, c := range changes {
		t.Run(c.name(), func(t *testing.T) {
			for _, d := range disturbances {
				applies := d.applies == nil || d.applies(c)
				selected := os.Getenv("DISTURB") != "" || slices.Contains(sample, c.name()+"/"+d.name)
				if !applies || !selected {
					continue
				}
				t.Run(d.name, func(t *testing.T) { fmt.Fprintf(&table, "| %s | %s | %s |\n", c.name(), d.name, runCase(t, c, d)) })
			}
		})
	}
	t.Log("\n" + table.String())
}
