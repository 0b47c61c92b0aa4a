package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// TestRunbooksOnAnOwnEtcd repairs the own etcd of a Kubernetes application on Cozystack, beside the etcd of its Tenant.
func TestRunbooksOnAnOwnEtcd(t *testing.T) {
	t.Run("database-full", testOwnEtcdWithAFullDatabase)
	t.Run("out-of-memory", testOwnEtcdWithOOMKills)
	t.Run("version", testOwnEtcdWithAnOldVersion)
	t.Run("members", testOwnEtcdMembers)
	t.Run("quorum-lost", testOwnEtcdWithALostQuorum)
}

// ownEtcdIncident is an own etcd with the kept entry, and the other etcd of its namespace.
type ownEtcdIncident struct {
	*tenant
	neighbor       *tenant
	neighborBefore etcdFootprint
	// patches are the blocks of the section "Patch the EtcdCluster".
	patches struct{ downtime, memory, size, quota, version string }
}

func newOwnEtcdIncident(t *testing.T, members int) *ownEtcdIncident {
	root := connect(t).cozyRoot(t)
	name := "book" + rand.String(4)
	t.Cleanup(func() { root.removeCozyTenant(name, "prod") })

	i := &ownEtcdIncident{neighbor: root.createCozyTenant(name, map[string]any{"etcd": true})}
	i.neighbor.awaitHealthy()
	i.tenant = i.neighbor.createCozyApplication("prod", members).tenant
	i.put(keptName, keptValue)
	i.neighborBefore = i.neighbor.footprint()

	blocks := commands(t, incidentsPage, "Patch the EtcdCluster")
	require.Len(t, blocks, 5)
	i.patches.downtime, i.patches.memory = blocks[0], blocks[1]
	i.patches.size, i.patches.quota, i.patches.version = blocks[2], blocks[3], blocks[4]
	return i
}

// etcdFootprint has what a wrong command of a runbook would change.
type etcdFootprint struct {
	uid                  types.UID
	generation           int64
	annotations          map[string]string
	pods                 []types.UID
	autoscalerGeneration int64
	requests             []string
}

func (tn *tenant) footprint() etcdFootprint {
	etcd := tn.etcdCluster()
	f := etcdFootprint{
		uid: etcd.UID, generation: etcd.Generation, annotations: etcd.Annotations,
		autoscalerGeneration: tn.verticalPodAutoscaler().GetGeneration(),
	}
	for _, pod := range tn.members() {
		f.pods = append(f.pods, pod.UID)
	}
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	require.NoError(tn.t, tn.List(tn.t.Context(), requests, client.InNamespace(tn.namespace)))
	for _, request := range requests.Items {
		if request.Spec.ClusterRef.Name == etcd.Name && request.Status.StartedAt != nil {
			f.requests = append(f.requests, request.Name)
		}
	}
	return f
}

func (tn *tenant) verticalPodAutoscaler() *unstructured.Unstructured {
	autoscaler := tn.objectOf("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", tn.etcdName())
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(tn.etcdName()), autoscaler))
	return autoscaler
}

func (i *ownEtcdIncident) requireNeighborUntouched() {
	require.Equal(i.t, i.neighborBefore, i.neighbor.footprint())
}

// newAdministrator returns a shell in which the example's policies are applied, in the version that the cluster serves.
func (i *ownEtcdIncident) newAdministrator() *shell {
	const example = "examples/cozystack/keep-etcd-settings.yaml"
	mapping, err := i.RESTMapper().RESTMapping(schema.GroupKind{Group: "admissionregistration.k8s.io", Kind: "MutatingAdmissionPolicy"})
	require.NoError(i.t, err)
	policies := regexp.MustCompile(`(?m)^apiVersion: .*`).
		ReplaceAllString(readPage(i.t, example), "apiVersion: "+mapping.GroupVersionKind.GroupVersion().String())

	sh := i.newShell()
	require.NoError(i.t, os.MkdirAll(filepath.Join(sh.dir, filepath.Dir(example)), 0o700))
	require.NoError(i.t, os.WriteFile(filepath.Join(sh.dir, example), []byte(policies), 0o600))
	sh.paste(commands(i.t, incidentsPage, "Keep what you raise")...)
	return sh
}

// approval waits for the proposals, as the reader does, and returns the runbook that approves them.
func (i *ownEtcdIncident) approval(proposals ...opsv1alpha1.Type) runbook {
	eventually(i.t, "the requests to be proposed", func(ctx context.Context) error {
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		err := i.List(ctx, requests, client.InNamespace(i.namespace), client.MatchingLabels{opsv1alpha1.LabelEdited: i.etcdName()})
		for _, want := range proposals {
			proposed := slices.ContainsFunc(requests.Items, func(r opsv1alpha1.EtcdOpsRequest) bool {
				return r.Spec.Type == want && r.Status.Phase == opsv1alpha1.Proposed
			})
			err = errors.Join(err, unless(proposed, "no %s is proposed", want))
		}
		return err
	})
	return runbook{
		blocks: commands(i.t, incidentsPage, "Approve the requests"),
		step:   `(?s)kubectl cozy-etcd ops approve .*`,
	}
}

func (i *ownEtcdIncident) intactWithMoreMemory(ctx context.Context) error {
	return errors.Join(i.intact(ctx), i.membersHaveMemory(ctx, "1Gi"))
}

// requireEditRevertsNothing edits the application as its tenant would, so that Flux applies Cozystack's chart again.
func (i *ownEtcdIncident) requireEditRevertsNothing() {
	before := i.footprint()
	i.patch(i.cozyApp("Kubernetes", i.application), fmt.Sprintf(`{"spec":{"host":"%s.example.org"}}`, i.namespace))
	eventually(i.t, "the application's upgrade", func(ctx context.Context) error {
		helmRelease := &fluxv2.HelmRelease{}
		err := i.Get(ctx, i.key(i.cozyKubernetes(i.application).name), helmRelease)
		upgraded := helmRelease.Status.ObservedGeneration == helmRelease.Generation &&
			meta.IsStatusConditionTrue(helmRelease.Status.Conditions, fluxv2.ConditionReady)
		return errors.Join(err, unless(upgraded, "%v", helmRelease.Status.Conditions))
	})
	require.Equal(i.t, before, i.footprint())
	i.requireNeighborUntouched()
}

// The test first lowers the quota, because Cozystack's takes too long to fill.
func testOwnEtcdWithAFullDatabase(t *testing.T) {
	i := newOwnEtcdIncident(t, 1)
	sh := i.newAdministrator()
	sh.paste(i.patches.downtime)
	i.patch(i.etcdCluster(), fmt.Sprintf(`{"spec":{"options":{"quotaBackendBytes":%d}}}`, 64<<20))
	sh.paste(i.approval(opsv1alpha1.Reconfigure).blocks...)
	i.fillWithRevisions()
	i.newPlugin().awaitExit(exitFailed, "#an-applications-own-etcd", "status", "--etcd="+i.etcdName())

	sh.paste(i.patches.size)
	sh.paste(i.approval(opsv1alpha1.VolumeExpansion).blocks...)
	sh.paste(i.patches.memory, i.patches.quota)
	approval := i.approval(opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure)
	approval.symptom, approval.repaired = "0 of 1 voters are ready", i.intactWithMoreMemory
	sh.follow(approval)

	status := i.status(i.members()[0].Name)
	require.EqualValues(t, 6976<<20, status.DbSizeQuota)
	require.Empty(t, status.Errors)
	i.requireEditRevertsNothing()
}

func testOwnEtcdWithOOMKills(t *testing.T) {
	i := newOwnEtcdIncident(t, 3)
	acknowledged := i.writeUntilAllMembersCrash()
	i.newPlugin().awaitExit(exitFailed, "#an-applications-own-etcd", "status", "--etcd="+i.etcdName())

	sh := i.newAdministrator()
	sh.paste(i.patches.memory)
	approval := i.approval(opsv1alpha1.VerticalScaling)
	approval.symptom, approval.repaired = "[01] of 3 voters are ready", i.intactWithMoreMemory
	sh.follow(approval)

	require.Len(t, i.get(burstKey(acknowledged-1)), burstValueSize)
	i.requireEditRevertsNothing()
}

func testOwnEtcdWithAnOldVersion(t *testing.T) {
	i := newOwnEtcdIncident(t, 1)
	sh := i.newAdministrator()
	sh.paste(i.patches.downtime, i.patches.version)

	approval := i.approval(opsv1alpha1.UpdateVersion)
	approval.symptom = "the member runs 3.6.11"
	approval.repaired = func(ctx context.Context) error {
		if err := i.intact(ctx); err != nil {
			return err
		}
		runs := i.status(i.members()[0].Name).Version
		return unless(runs == "3.6.18", "the member runs %s", runs)
	}
	sh.follow(approval)
	i.requireEditRevertsNothing()
}

// Cozystack's members must be on different nodes, so the first one serves alone until the nodes are back. The second
// etcd has lost its quorum too, and must keep its Pods on the dead nodes.
func testOwnEtcdWithALostQuorum(t *testing.T) {
	dead := nodesToStop(t)
	i := newOwnEtcdIncident(t, 3)
	lost := i.etcdCluster().UID
	sh, startNodes := i.loseQuorum(dead)
	recovery := i.quorumRunbook()
	sh.followWithoutStep(recovery)

	sh.replacements = append(sh.replacements, "ops approve", "ops approve --wait=false")
	sh.paste(recovery.blocks...)
	eventually(t, "the cluster to be recreated", func(ctx context.Context) error {
		etcd := &etcdv1alpha2.EtcdCluster{}
		return errors.Join(i.Get(ctx, i.key(i.etcdName()), etcd), unless(etcd.UID != lost, "it is the lost one"))
	})
	require.Equal(t, keptValue, i.get(keptName))
	i.requireNeighborUntouched()

	startNodes()
	eventually(t, "the other members to join", i.intact)
	i.neighbor.awaitHealthy()
}
