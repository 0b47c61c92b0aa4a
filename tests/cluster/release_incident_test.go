package cluster

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// Each test has an incident after a change of the release's values, and runs what the plugin prints.
func TestReleaseIncident(t *testing.T) {
	c := connectParallel(t)
	for name, run := range map[string]func(*managedRelease){
		"deleted-cluster": deleteTheClusterAfterAnUpgrade,
		"waiting-upgrade": restoreWhileAnUpgradeWaits,
		"queued-rollout":  commitWhileARestoreVerifies,
		"repelled-member": restartForARepelledMember,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(&managedRelease{tenant: c.newTenant(t), mode: withHelm})
		})
	}
}

func deleteTheClusterAfterAnUpgrade(r *managedRelease) {
	r.startOne(chartValues{"allowDowntime": true})
	r.backUpThenChange(r.tenant)
	r.mustCommit(chartValues{"size": "2Gi", "resources": chartValues{"memory": "768Mi"}})
	r.awaitValues()
	before := r.etcdCluster()

	r.patch(r.etcdCluster(), `{"metadata":{"annotations":{"cozy-etcd.io/allow-deletion":"true"}}}`)
	require.NoError(r.t, r.Delete(r.t.Context(), r.etcdCluster()))
	user := r.newPlugin()
	output := user.mustRun(user.awaitAdvice("restore ", "status")...)

	require.NotContains(r.t, output, "helm get manifest")
	r.checkData(r.tenant, true)
	after := r.etcdCluster()
	after.Spec.Bootstrap = nil
	require.True(r.t, equality.Semantic.DeepEqual(before.Spec, after.Spec), "%+v\n%+v", before.Spec, after.Spec)
	require.Equal(r.t, before.Labels, after.Labels)
	require.Subset(r.t, after.Annotations, before.Annotations)

	r.mustCommit(memoryValues("800Mi"))
	r.awaitValues()
	r.requireMemberMemory("800Mi")
}

func (r *managedRelease) requireMemberMemory(limit string) {
	require.Equal(r.t, limit, r.members()[0].Spec.Containers[0].Resources.Limits.Memory().String())
}

func restoreWhileAnUpgradeWaits(r *managedRelease) {
	r.installTheFluxExample()
	r.awaitReadyRelease("after the install")
	r.backUpThenChange(r.tenant)
	makePending(&cell{tenant: r.tenant, member: r.members()[0].Name})
	r.commitMemoryToFlux("768Mi")
	user := r.newPlugin()
	advice := user.awaitAdvice("restore ", "status")
	waiting := r.logRelease("before the restore")
	require.Less(r.t, waiting.Status.ObservedGeneration, waiting.Generation, "the upgrade does not wait")

	user.mustRun(advice...)

	restored := r.etcdCluster().UID
	require.False(r.t, r.logRelease("at the end of the restore").Spec.Suspend)
	r.awaitReadyRelease("after the restore")
	r.requireMemberMemory("768Mi")

	r.commitMemoryToFlux("800Mi")
	r.awaitReadyRelease("after the next commit")
	r.requireMemberMemory("800Mi")
	require.Equal(r.t, restored, r.etcdCluster().UID)
	r.checkData(r.tenant, true)
}

// Helm waits for the rollout of the commit, and the rollout waits for the restore's lock.
func commitWhileARestoreVerifies(r *managedRelease) {
	r.installTheFluxExample()
	r.awaitReadyRelease("after the install")
	restore := r.restore(r.backUpThenChange(r.tenant), nil)
	// Each of these steps holds the lock, and may be too short to be seen.
	preparation := []string{
		backupsv1alpha1.ReasonProving, backupsv1alpha1.ReasonPreparing, backupsv1alpha1.ReasonSnapshotRunning,
	}
	r.await(restore, func(p progress) bool { return slices.Contains(preparation, p.reason) })
	r.commitMemoryToFlux("768Mi")
	waiting := r.logRelease("during the restore")
	require.Less(r.t, waiting.Status.ObservedGeneration, waiting.Generation, "the upgrade does not wait")

	r.mustSucceed(restore)

	r.awaitReadyRelease("after the restore")
	r.requireMemberMemory("768Mi")
	r.checkData(r.tenant, true)
}

// installTheFluxExample installs one member with the timeout, the strategies and the health checks of the example.
func (r *managedRelease) installTheFluxExample() {
	r.publishChart(chart)
	r.prepareInstall(chartValues{
		"replicas":      1,
		"size":          "1Gi",
		"changes":       "Automatic",
		"allowDowntime": true,
		"certificates":  chartValues{"privateKey": chartValues{"algorithm": "ECDSA", "size": 256}},
	})
	raw, err := os.ReadFile("../../examples/flux/ready-after-the-roll.yaml")
	require.NoError(r.t, err)
	var example struct{ Spec map[string]any }
	require.NoError(r.t, yaml.Unmarshal(raw, &example))
	delete(example.Spec, "chart")
	r.createHelmRelease(example.Spec)
}

// commitMemoryToFlux returns once Helm has written the memory to the EtcdCluster.
func (r *managedRelease) commitMemoryToFlux(limit string) {
	r.patch(r.helmRelease(), `{"spec":{"values":{"resources":{"memory":"`+limit+`"}}}}`)
	eventually(r.t, "Helm to apply the memory", func(context.Context) error {
		applied := r.etcdCluster().Spec.Resources.Limits.Memory().String()
		return unless(applied == limit, "the EtcdCluster has %s", applied)
	})
}

func (r *managedRelease) awaitReadyRelease(when string) {
	defer r.logRelease(when)
	hr := &fluxv2.HelmRelease{}
	r.awaitTrue(hr, &hr.Status.Conditions, fluxv2.ConditionReady)
	require.Equal(r.t, "deployed", hr.Status.History[0].Status)
}

// logRelease logs the HelmRelease's conditions, history and events, and returns it.
func (r *managedRelease) logRelease(when string) *fluxv2.HelmRelease {
	hr := &fluxv2.HelmRelease{}
	require.NoError(r.t, r.Get(r.t.Context(), r.key(release), hr))
	r.t.Logf("HelmRelease %s: generation %d, attempted %d, observed %d",
		when, hr.Generation, hr.Status.LastAttemptedGeneration, hr.Status.ObservedGeneration)
	for _, condition := range hr.Status.Conditions {
		r.t.Logf("  %s=%s %s: %s", condition.Type, condition.Status, condition.Reason, condition.Message)
	}
	for _, revision := range hr.Status.History {
		r.t.Logf("  revision %d: %s", revision.Version, revision.Status)
	}

	events := &corev1.EventList{}
	ofReleases := client.MatchingFields{"involvedObject.kind": "HelmRelease"}
	require.NoError(r.t, r.List(r.t.Context(), events, client.InNamespace(r.namespace), ofReleases))
	for _, event := range events.Items {
		r.t.Logf("  event at %s: %s: %s", event.LastTimestamp, event.Reason, event.Message)
	}
	return hr
}

func restartForARepelledMember(r *managedRelease) {
	r.createLight(3, chartValues{"affinity": oneMemberPer(corev1.LabelOSStable)})
	r.writeEarly()
	r.awaitStuckMember()
	r.mustCommit(chartValues{"affinity": chartValues{}})

	user := r.newPlugin()
	stdout, denial := user.run("ops", "restart")
	require.Error(r.t, denial, stdout)
	printed := regexp.MustCompile(`ops restart --allow-downtime\s+\S+\s+-n\s+` + r.namespace)
	advice := printed.FindString(stdout + denial.Error())
	require.NotEmpty(r.t, advice, "%s\n%v", stdout, denial)
	user.mustRun(strings.Fields(advice)...)

	r.awaitValues()
	require.Equal(r.t, "early", r.get("written"))
}
