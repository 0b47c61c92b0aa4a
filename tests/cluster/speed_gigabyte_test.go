package cluster

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// measureGigabyte fills one etcd for all of its lines. The Replaces come last, because Cozystack's driver takes the
// etcd's revision back.
func (r *speedRun) measureGigabyte(t *testing.T, c *cluster) {
	class := c.newClass(t, backupsv1alpha1.ProofVerified, "").Name
	b := newReplaceBench(t, c, class, r.scaled(1000), chartValues{
		"replicas":     1,
		"resources":    chartValues{"memory": "4Gi"},
		"storageClass": setting("DISK_CLASS", ""),
	})

	if r.selects("1gb-undelete") {
		undeletes := undeleteBench{pluginUser: b.newPlugin(), prod: b.plane}
		line := speedLine{title: "Undelete without a log, beside " + b.size()}
		for range r.rounds {
			b.awaitIdle()
			line.rounds = append(line.rounds, undeletes.timeUndelete(line.title))
		}
		r.report(t, line)
	}
	if r.selects("1gb-live") {
		live := liveBench{controlPlane: b.plane, backup: b.backup.Name}
		total := speedLine{title: "Live restore beside " + b.size()}
		downtime := speedLine{title: total.title + ": downtime"}
		for range r.rounds {
			total.rounds = append(total.rounds, live.addRound(&downtime, openWatches, nil))
			b.removeBackups(b.backup.Name)
		}
		r.report(t, total)
		r.report(t, downtime)
	}
	if r.selects("1gb-backup") {
		r.compareBackups(b, class)
	}
	if r.selects("1gb-replace") {
		lines := r.compareReplaces(b, b.size(), true, setting("BASELINE_TAG", ""))
		lines.ours.untilDeletion.goal = lines.baseline.untilDeletion.median() / 2
		lines.ours.safetyAge.goal = lines.baseline.safetyAge.median() * 7 / 10
		lines.ours.apiDown.goal = lines.cozystack.apiDown.median()
		r.reportReplaces(t, lines)
	}
}

func (r *speedRun) compareBackups(b *replaceBench, class string) {
	ours := speedLine{title: "BackupJob of " + b.size()}
	cozystack := speedLine{title: ours.title + ", Cozystack's driver"}
	addRound := func(line *speedLine) {
		round := b.timed(line.title, func() { b.mustSucceed(b.backUpWithClass(class, nil)) })
		round.phases = nil // They describe RestoreJobs.
		line.rounds = append(line.rounds, round)
	}

	driver := setting("COZYSTACK_DRIVER", "")
	for range r.rounds {
		b.awaitIdle()
		addRound(&ours)
		b.removeBackups(b.backup.Name)
		if driver != "" {
			b.withCozystackDriver(driver, func() { b.withApplication(func() { addRound(&cozystack) }) })
			b.removeBackups(b.backup.Name)
		}
	}
	r.report(b.t, ours)
	if driver != "" {
		r.report(b.t, cozystack)
	}
}

const applicationCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: etcds.apps.cozystack.io}
spec:
  group: apps.cozystack.io
  names: {kind: Etcd, plural: etcds}
  scope: Namespaced
  versions: [{name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`

// withApplication provides the Etcd application during a call. Cozystack's driver takes no backup without it.
func (tn *tenant) withApplication(call func()) {
	crd := &unstructured.Unstructured{}
	require.NoError(tn.t, yaml.Unmarshal([]byte(applicationCRD), crd))
	require.NoError(tn.t, tn.Create(tn.t.Context(), crd))
	defer func() { require.NoError(tn.t, tn.Delete(tn.t.Context(), crd)) }()

	application := &unstructured.Unstructured{}
	const manifest = "{apiVersion: apps.cozystack.io/v1alpha1, kind: Etcd, metadata: {namespace: %s, name: %s}}"
	require.NoError(tn.t, yaml.Unmarshal(fmt.Appendf(nil, manifest, tn.namespace, release), application))
	eventually(tn.t, "the Etcd application", func(ctx context.Context) error { return tn.Create(ctx, application) })
	call()
}
