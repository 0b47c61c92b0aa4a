package status

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// reportWith returns the report on a tenant whose three members are a, b and c, of which some do not answer.
func reportWith(t *testing.T, a *fleettest.Tenant, silent ...string) *report {
	t.Helper()
	r := &report{Etcd: fleet.New("a", "etcd")}
	for _, name := range []string{"a", "b", "c"} {
		m := &member{Name: name, Ready: true, QuotaBytes: 100}
		r.Members = append(r.Members, m)
		a.Others = append(a.Others, builder.Member(a.Cluster, name).Voter().Ready().Build())
		var failure error
		if slices.Contains(silent, name) {
			failure = errors.New("timeout")
		}
		r.addAnswer(m, etcd.ProbeResult{Outcome: etcd.ProbeServed, Status: &etcd.Status{Leader: 1}}, failure)
	}

	source := fleettest.Source(fleettest.Builder(a).Build())
	source.Observed[client.ObjectKey{Namespace: "a", Name: "etcd"}] = r.observation()
	etcds, err := source.Load(t.Context(), "a", &command.Omissions{})
	require.NoError(t, err)
	r.Etcd = etcds[0]
	r.listProblems()
	return r
}

func ago(d time.Duration) metav1.Time { return metav1.NewTime(fleettest.Now.Add(-d)) }

// rollingOut adds the requests for a new version, memory and size. The first is restarting member b.
func rollingOut(a *fleettest.Tenant) (running *opsv1alpha1.EtcdOpsRequest) {
	add := func(name string, kind opsv1alpha1.Type, phase opsv1alpha1.Phase, approved metav1.Condition) *opsv1alpha1.EtcdOpsRequest {
		request := &opsv1alpha1.EtcdOpsRequest{Namespace: "a", Name: name}
		request.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"}
		request.Spec.Type = kind
		request.Spec.ClusterRef.Name = "etcd"
		request.Status.Phase = phase
		approved.Type = opsv1alpha1.ConditionAutoApproved
		request.Status.Conditions = []metav1.Condition{approved}
		a.Others = append(a.Others, request)
		return request
	}
	running = add("memory", opsv1alpha1.VerticalScaling, opsv1alpha1.Progressing, metav1.Condition{Status: "True"})
	running.Status.StartedAt = new(ago(time.Minute))
	running.Status.Restarting = "b"
	running.Status.Members = []opsv1alpha1.MemberStatus{{Name: "a", Current: true}, {Name: "b"}, {Name: "c"}}
	shared := metav1.Condition{Status: "True", Reason: opsv1alpha1.ReasonSlotShared}
	add("version", opsv1alpha1.UpdateVersion, opsv1alpha1.Progressing, shared).Status.CarriedBy = running.Name
	add("quota", opsv1alpha1.Reconfigure, opsv1alpha1.Proposed, shared)
	add("size", opsv1alpha1.VolumeExpansion, opsv1alpha1.Proposed, metav1.Condition{Status: "False", Reason: "WaitingForSlot"})
	return running
}

func TestAHealthyRolloutIsNeitherAnIncidentNorAwaitsApproval(t *testing.T) {
	a := fleettest.NewTenant("a")
	rollingOut(a)

	r := reportWith(t, a, "b")

	output := printed(r)
	require.NotRegexp(t, `PENDING APPROVAL|ops approve|Needs attention|no response`, output)
	require.Regexp(t, `quota +Reconfigure +Queued.*\n.*size +VolumeExpansion +Queued`, output)
	require.Contains(t, output, "Rolling update, 1 of 3 done")
	require.NotEmpty(t, r.Problems, "scripts wait for the exit code 0 before a drain")
}

func TestARolloutExplainsOnlyItsOwnMemberAndOnlyWhileItProgresses(t *testing.T) {
	type request = opsv1alpha1.EtcdOpsRequest
	for name, c := range map[string]struct {
		silent string
		change func(*request)
	}{
		"another member": {"c", func(*request) {}},
		"stuck":          {"b", func(r *request) { r.Status.StartedAt = new(ago(time.Hour)) }},
		"rolling back": {"b", func(r *request) {
			r.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: opsv1alpha1.ReasonMemberNotBack}}
		}},
	} {
		a := fleettest.NewTenant("a")
		c.change(rollingOut(a))
		require.Regexp(t, `(?s)Needs attention.*Member `+c.silent+`: no response`, printed(reportWith(t, a, c.silent)), name)
	}
}

func TestStatusAnswersAnAuditor(t *testing.T) {
	a := fleettest.NewTenant("a")
	safety := a.Backup.DeepCopy()
	safety.Name = "safety"
	safety.Spec.TakenAt = ago(time.Hour)
	safety.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] = "restore"
	expired := a.Backup.DeepCopy()
	expired.Name = "expired"
	expired.Status.Conditions = []metav1.Condition{
		{Type: "Verified", Status: "False"}, {Type: "Restorable", Status: "False", LastTransitionTime: ago(time.Minute)},
	}
	a.Others = append(a.Others, safety, expired)
	a.Backup.Status.Conditions = append(a.Backup.Status.Conditions,
		metav1.Condition{Type: "Restorable", Status: "True", LastTransitionTime: ago(9 * time.Hour)})

	r := reportWith(t, a)

	require.Regexp(t, `Recovery point: +2026-11-20T02:00:00Z \(10h ago\), from Backup last-night
Newest Backup: +safety, .*
Last good Backup: +last-night, .*
Last test restore: +Passed, 2026-11-20T03:00:00Z \(9h ago\), of Backup last-night
`, printed(r))
	encoded, err := json.Marshal(r)
	require.NoError(t, err)
	for _, field := range []string{
		`"recoveryPoint":{"time":"2026-11-20T02:00:00Z","source":"Backup","backup":"last-night"}`,
		`"lastGoodBackup":{"name":"last-night"`,
		`"lastTestRestore":{"backup":"last-night","time":"2026-11-20T03:00:00Z","result":"Passed"}`,
	} {
		require.Contains(t, string(encoded), field)
	}
}

func TestATestRestoreThatDidNotPassIsShown(t *testing.T) {
	for status, want := range map[metav1.ConditionStatus]string{"False": "Failed", "Unknown": "Blocked"} {
		a := fleettest.NewTenant("a")
		a.Backup.Status.Conditions = append(a.Backup.Status.Conditions,
			metav1.Condition{Type: "Restorable", Status: status, Reason: "Why", LastTransitionTime: ago(time.Hour)})
		require.Regexp(t, `Last test restore: +`+want+` \(Why\), `, printed(reportWith(t, a)))
	}
}

func TestTheRecoveryPointIsTheEndOfTheChangeLogIfThatIsKnown(t *testing.T) {
	for want, change := range map[string]func(*fleettest.Tenant){
		`2026-11-20T11:59:40Z \(20s ago\), from the change log`: func(a *fleettest.Tenant) { a.Log("ChangeLogCurrent", 20*time.Second) },
		`the last flush of the change log`:                      func(a *fleettest.Tenant) { a.Log("ChangeLogCurrent", 0) },
		`.* from Backup last-night`:                             func(a *fleettest.Tenant) { a.Log("ChangeLogMismatch", 0) },
		`none\n`:                                                func(a *fleettest.Tenant) { a.Cluster.UID = "reinstalled" },
		`the end of the change log of an earlier lineage`: func(a *fleettest.Tenant) {
			a.Log("ChangeLogCurrent", 0)
			a.Cluster.UID = "reinstalled"
		},
		`2026-11-20T11:59:40Z \(20s ago\), from the change log of an earlier lineage`: func(a *fleettest.Tenant) {
			a.Log("ChangeLogCurrent", 20*time.Second)
			a.Cluster.UID = "reinstalled"
		},
	} {
		a := fleettest.NewTenant("a")
		change(a)
		require.Regexp(t, `Recovery point: +`+want, printed(reportWith(t, a)))
	}
}
