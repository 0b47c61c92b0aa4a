package why

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

var (
	now    = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	scheme = api.NewScheme()
)

var apiVersions = map[string]string{
	"BackupJob": "backups.cozystack.io/v1alpha1", "RestoreJob": "backups.cozystack.io/v1alpha1", "Backup": "backups.cozystack.io/v1alpha1",
	"BackupMirror": "mirror.cozy-etcd.io/v1alpha1",
	"Plan":         "backups.cozystack.io/v1alpha1", "EtcdOpsRequest": "ops.cozy-etcd.io/v1alpha1", "Etcd": "gitops.cozy-etcd.io/v1alpha1",
	"EtcdCluster": "etcd-operator.cozystack.io/v1alpha2", "EtcdMember": "etcd-operator.cozystack.io/v1alpha2",
	"EtcdSnapshot": "etcd-operator.cozystack.io/v1alpha2", "Lease": "coordination.k8s.io/v1", "Job": "batch/v1", "Deployment": "apps/v1",
	"EtcdAutoscaler": "autoscaling.cozy-etcd.io/v1alpha1", "Pod": "v1", "Secret": "v1", "Event": "v1",
	"PersistentVolumeClaim": "v1", "Service": "v1", "ConfigMap": "v1",
	"DataStore": "kamaji.clastix.io/v1alpha1", "TenantControlPlane": "kamaji.clastix.io/v1alpha1",
}

// scene is a fake namespace. Each object is "KIND NAME {fields}", is an hour old, and has its name as its UID.
type scene struct {
	objects   []string
	log       string
	alarms    []remedies.Alarm
	forbidden string // the kinds that cannot be read
}

func (s scene) explainer(t *testing.T) Explainer {
	t.Helper()
	builder := fake.NewClientBuilder().WithScheme(scheme).
		WithIndex(&corev1.Event{}, "involvedObject.uid", func(o client.Object) []string {
			return []string{string(o.(*corev1.Event).InvolvedObject.UID)}
		}).
		WithIndex(&corev1.Event{}, "type", func(o client.Object) []string { return []string{o.(*corev1.Event).Type} })
	for _, text := range s.objects {
		parts := strings.SplitN(text, " ", 3)
		u := &unstructured.Unstructured{}
		require.NoError(t, yaml.Unmarshal([]byte(parts[2]), &u.Object), text)
		u.SetAPIVersion(apiVersions[parts[0]])
		u.SetKind(parts[0])
		if parts[0] != "DataStore" {
			u.SetNamespace("ns")
		}
		u.SetName(parts[1])
		u.SetUID(types.UID(parts[1]))
		require.NoError(t, unstructured.SetNestedField(u.Object, now.Add(-time.Hour).Format(time.RFC3339), "metadata", "creationTimestamp"))
		builder.WithObjects(u)
	}
	reader := builder.WithInterceptorFuncs(interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			require.NotEqual(t, "*v1.Secret", fmt.Sprintf("%T", o), "only the metadata of a Secret may be read")
			if gvk, _ := c.GroupVersionKindFor(o); s.forbidden != "" && gvk.Kind == s.forbidden {
				return apierrors.NewForbidden(schema.GroupResource{}, key.Name,
					fmt.Errorf(`User "u" cannot get resource "%ss" in API group "" in the namespace "ns"`, strings.ToLower(gvk.Kind)))
			}
			return c.Get(ctx, key, o)
		},
	}).Build()
	logs := func(_ context.Context, _ *corev1.Pod, o *corev1.PodLogOptions) ([]byte, error) {
		if s.log == "" {
			return nil, errors.New("no kubelet")
		}
		return fmt.Appendf(nil, "%s\nprevious=%v\n", s.log, o.Previous), nil
	}
	alarms := func(context.Context, string) (remedies.AlarmFacts, error) {
		return remedies.AlarmFacts{Alarms: s.alarms, Members: 3}, nil
	}
	return Explainer{Reader: reader, Logs: logs, Alarms: alarms, Hints: hint.Scope{Namespace: "ns"}, Now: now}
}

func (s scene) explain(t *testing.T, arg string) (Explanation, string) {
	t.Helper()
	ref, err := kinds.Parse([]string{arg}, kinds.All...)
	require.NoError(t, err)
	e, err := s.explainer(t).Explain(t.Context(), ref)
	require.NoError(t, err)
	var out strings.Builder
	e.Print(func(format string, args ...any) { fmt.Fprintf(&out, format, args...) })
	return e, out.String()
}

// chain lists the findings in the order in which they are printed.
func chain(f *Finding) string {
	s := f.Kind + "/" + f.Name
	for _, c := range f.Causes {
		s += " " + chain(c)
	}
	return s
}

func ready(reason, message string) string {
	return fmt.Sprintf(`{type: Ready, status: "False", reason: %s, message: %q}`, reason, message)
}

func status(phase, reason, message string, more ...string) string {
	return fmt.Sprintf(`status: {phase: %s, startedAt: "2030-01-01T11:00:00Z", message: %q, conditions: [%s]}`,
		phase, message, strings.Join(append(more, ready(reason, message)), ", "))
}

const (
	app    = `applicationRef: {kind: Etcd, name: etcd}`
	backup = `Backup b {spec: {` + app + `}, status: {phase: Ready}}`

	crashed = `status: {phase: Running, containerStatuses: [{name: etcd, state: {waiting: {reason: CrashLoopBackOff}}, ` +
		`lastState: {terminated: {exitCode: 1}}}]}`
	unreadyMember = `EtcdMember m {spec: {clusterName: etcd}}`
	lostVoter     = `EtcdMember m {spec: {clusterName: etcd}, status: {memberID: "1"}}`
	readyVoter    = `EtcdMember n {spec: {clusterName: etcd}, ` +
		`status: {memberID: "2", conditions: [{type: Ready, status: "True"}]}}`
	readyPod = `Pod n {}`
)

func backupJob(name, status string) string {
	return `BackupJob ` + name + ` {spec: {` + app + `, backupClassName: s3}, ` + status + `}`
}

func restoreJob(name, options, status string) string {
	return `RestoreJob ` + name + ` {spec: {backupRef: {name: b}, options: {` + options + `}}, ` + status + `}`
}

func request(name, requestType, status string) string {
	return `EtcdOpsRequest ` + name + ` {spec: {clusterRef: {name: etcd}, type: ` + requestType + `}, ` + status + `}`
}

func cluster(readyMembers int, available, reason string) string {
	return fmt.Sprintf(`EtcdCluster etcd {status: {clusterID: a, readyMembers: %d, conditions: [{type: Available, status: %q, reason: %s}]}}`,
		readyMembers, available, reason)
}

func lease(holder string) string {
	return `Lease etcd-lock.cozy-etcd.io {spec: {holderIdentity: ` + holder + `}}`
}

func TestCausesAndRemedies(t *testing.T) {
	waiter := backupJob("j", status("Pending", "WaitingForLock", `BackupJob "old" holds the lock of the application (as of the start of the wait)`))
	deleted := `{type: Deleted, status: "True"}`
	for name, c := range map[string]struct {
		scene
		arg, chain string
		fine       bool
		has, lacks []string
	}{
		"the current lock holder and its own cause": {
			scene: scene{objects: []string{
				waiter, backup, lease("RestoreJob/r/r"), restoreJob("r", "", status("Running", "WaitingForMembers", "", deleted)),
				backupJob("old", status("Succeeded", "Succeeded", "")), cluster(0, "False", "QuorumLost"), unreadyMember,
				`Pod m {status: {phase: Pending, conditions: [{type: PodScheduled, status: "False", message: 0/3 nodes are available}]}}`,
			}},
			arg: "bjob/j", chain: "BackupJob/j RestoreJob/r EtcdCluster/etcd EtcdMember/m Pod/m",
			has:   []string{"0/3 nodes are available", "Add or uncordon", "continues when RestoreJob r has ended", "can no longer be aborted"},
			lacks: []string{"kubectl delete", "replace-member", "Quorum lost"},
		},
		"a tenant finds the holder without the Lease": {
			scene: scene{forbidden: "Lease", objects: []string{waiter, request("o", "Restart", status("Progressing", "ChangingMember", ""))}},
			arg:   "bjob/j", chain: "BackupJob/j EtcdOpsRequest/o", fine: true,
			has: []string{"you lack the RBAC permission to get leases in namespace ns"},
		},
		"a carried request holds no lock": {
			scene: scene{forbidden: "Lease", objects: []string{
				waiter, request("a", "Reconfigure", status("Progressing", "Carried", "")),
				request("b", "VerticalScaling", status("Progressing", "ChangingMember", "")),
			}},
			arg: "bjob/j", chain: "BackupJob/j EtcdOpsRequest/b", fine: true,
		},
		"a carried request leads to its carrier": {
			scene: scene{objects: []string{
				request("a", "Reconfigure", `status: {phase: Progressing, carriedBy: b, conditions: [`+ready("Carried", "")+`]}`),
				request("b", "VerticalScaling", status("Progressing", "ChangingMember", "")),
			}},
			arg: "etcdops/a", chain: "EtcdOpsRequest/a EtcdOpsRequest/b", fine: true,
		},
		"an unknown holder": {
			scene: scene{objects: []string{waiter, lease("script")}},
			arg:   "bjob/j", chain: "BackupJob/j Lease/etcd-lock.cozy-etcd.io", has: []string{`-p '{"spec":{"holderIdentity":null}}'`},
		},
		"the request that comes first in the queue": {
			scene: scene{objects: []string{
				request("a", "Restart", status("Pending", "WaitingForLock", "")),
				request("b", "Reconfigure", `status: {phase: Pending, conditions: [`+ready("WaitingForSlot", "")+`]}`),
			}},
			arg: "etcdops/a", chain: "EtcdOpsRequest/a EtcdOpsRequest/b", fine: true,
		},
		"the request that the members wait for": {
			scene: scene{objects: []string{
				`EtcdCluster etcd {status: {clusterID: a, readyMembers: 3, conditions: [{type: Available, status: "True"}, ` +
					`{type: MembersCurrent, status: "False", reason: Failed, observedGeneration: 2}]}}`,
				request("earlier", "Reconfigure", `status: {phase: Failed, blocksGeneration: 1}`),
				request("o", "Reconfigure", `status: {phase: Failed, blocksGeneration: 2, conditions: [`+ready("DatabaseFull", "")+`]}`),
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd EtcdOpsRequest/o",
		},
		"a snapshot's Pod": {
			scene: scene{log: "1\n2\n3\n4\nupload failed: AWS_SECRET_ACCESS_KEY=hunter2", objects: []string{
				backupJob("j", status("Failed", "SnapshotFailed", "failed")),
				`EtcdSnapshot s {metadata: {ownerReferences: [{uid: j, controller: true}]}, status: {phase: Failed}}`, `Job s-snapshot {}`,
				`Pod p {metadata: {labels: {batch.kubernetes.io/job-name: s-snapshot}}, ` +
					`status: {phase: Failed, containerStatuses: [{name: agent, state: {terminated: {exitCode: 1}}}]}}`,
			}},
			arg: "backup/j", chain: "BackupJob/j EtcdSnapshot/s Job/s-snapshot Pod/p",
			has:   []string{"| upload failed", "previous=false", "kubectl logs p -c agent -n ns", "backup --wait --etcd=etcd --class=s3 -n ns"},
			lacks: []string{"hunter2", "| 1\n"},
		},
		"a long line in a Pod's log": {
			scene: scene{log: "upload to s3: " + strings.Repeat("é", 300) + ": MD5 is required", objects: []string{
				backupJob("j", status("Failed", "SnapshotFailed", "failed")),
				`EtcdSnapshot s {metadata: {ownerReferences: [{uid: j, controller: true}]}, status: {phase: Failed}}`,
				`Job s-snapshot {}`,
				`Pod p {metadata: {labels: {batch.kubernetes.io/job-name: s-snapshot}}, ` +
					`status: {phase: Failed, containerStatuses: [{name: agent, state: {terminated: {exitCode: 1}}}]}}`,
			}},
			arg: "backup/j", chain: "BackupJob/j EtcdSnapshot/s Job/s-snapshot Pod/p",
			has: []string{"| upload to s3: é", "é…é", "é: MD5 is required"},
		},
		"a missing credentials Secret": {
			scene: scene{objects: []string{
				backupJob("j", status("Running", "WaitingForCredentials", "")),
			}},
			arg: "bjob/j", chain: "BackupJob/j", has: []string{"kubectl create secret generic NAME", "AWS_SECRET_ACCESS_KEY"},
		},
		"a crash-looping member": {
			scene: scene{log: "panic: corrupt wal", objects: []string{
				cluster(2, "True", "QuorumAvailable"), readyVoter, readyPod, unreadyMember, `Pod m {` + crashed + `}`,
			}},
			arg: "etcd/etcd", chain: "EtcdCluster/etcd EtcdMember/m Pod/m",
			has: []string{"| panic: corrupt wal", "previous=true", "logs m -c etcd --previous", "ops replace-member m --etcd=etcd -n ns"},
		},
		"a Pod that the operator cannot create": {
			scene: scene{objects: []string{
				cluster(3, "True", "QuorumHealthy"), `Pod n {}`,
				`EtcdMember m {metadata: {annotations: {cozy-etcd.io/pod-missing: quota q is used up}},` +
					`spec: {clusterName: etcd}, status: {conditions: [{type: Ready, status: "True"}]}}`,
				`EtcdMember n {spec: {clusterName: etcd}, status: {conditions: [{type: Ready, status: "True"}]}}`,
			}},
			arg: "etcd/etcd", chain: "EtcdCluster/etcd EtcdMember/m",
			has:   []string{"It has no Pod", "quota q is used up", "describe resourcequota,limitrange"},
			lacks: []string{"replace-member"},
		},
		"a Pod that was refused a moment ago": {
			scene: scene{objects: []string{
				cluster(2, "True", "QuorumAvailable"),
				`EtcdMember m {metadata: {annotations: {cozy-etcd.io/pod-missing: quota q is used up}}, spec: {clusterName: etcd},` +
					`status: {conditions: [{type: Ready, status: "False", lastTransitionTime: "2030-01-01T11:59:40Z"}]}}`,
			}},
			arg: "etcd/etcd", chain: "EtcdCluster/etcd EtcdMember/m",
			has: []string{"quota q is used up"},
		},
		"the only member is down": {
			scene: scene{objects: []string{
				`EtcdCluster etcd {spec: {replicas: 1}, ` +
					`status: {clusterID: a, conditions: [{type: Available, status: "True"}]}}`,
				lostVoter, `Pod m {` + crashed + `}`,
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd EtcdMember/m Pod/m",
			has:   []string{"If its volume is lost, restore the etcd"},
			lacks: []string{"replace-member", "RecoverFromQuorumLoss"},
		},
		"a planned restart that the cluster's status does not show yet": {
			scene: scene{objects: []string{
				`EtcdCluster etcd {spec: {replicas: 1}, status: {readyMembers: 1, conditions: [{type: Available, status: "True"}]}}`,
				`EtcdMember m {metadata: {annotations: {cozy-etcd.io/under-way: "{}"}}, spec: {clusterName: etcd},` +
					`status: {memberID: "1", conditions: [{type: Ready, status: "True"}]}}`,
				request("o", "Restart", status("Progressing", "ChangingMember", "")),
			}},
			arg:   "etcdcluster/etcd",
			chain: "EtcdCluster/etcd EtcdOpsRequest/o",
			fine:  true,
			lacks: []string{"restore the etcd", "may reject the Pod"},
		},
		"a member that has never served costs no vote": {
			scene: scene{objects: []string{
				`EtcdCluster etcd {spec: {replicas: 1}, ` +
					`status: {clusterID: a, conditions: [{type: Available, status: "True"}]}}`,
				readyVoter, readyPod, unreadyMember, `Pod m {` + crashed + `}`,
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd EtcdMember/m Pod/m",
			lacks: []string{"restore the etcd"},
		},
		"no replacement without quorum": {
			scene: scene{objects: []string{
				cluster(1, "False", "QuorumLost"), readyVoter, readyPod, lostVoter, `Pod m {` + crashed + `}`,
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd EtcdMember/m Pod/m",
			has: []string{"do not restart the remaining ones", "read the log of Pod m: no kubelet"}, lacks: []string{"replace-member"},
		},
		"an alarm that looks like lost quorum": {
			scene: scene{log: `{"msg":"/health error","output":"ALARM NOSPACE"}` + "\nfailed to apply request", objects: []string{
				cluster(0, "False", "QuorumLost"), unreadyMember, `Pod m {status: {containerStatuses: [{name: etcd, state: {running: {}}}]}}`,
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd EtcdMember/m Pod/m",
			has: []string{"The database is full", "ALARM NOSPACE"}, lacks: []string{"Quorum lost", "failed to apply"},
		},
		"an alarm while the Pods are still ready": {
			scene: scene{alarms: []remedies.Alarm{{Type: "NOSPACE"}}, objects: []string{cluster(3, "True", "QuorumHealthy")}},
			arg:   "etcdcluster/etcd", chain: "EtcdCluster/etcd", has: []string{"report the alarm NOSPACE", "ops compact"},
		},
		"an alarm while a restart would destroy a volume": {
			scene: scene{alarms: []remedies.Alarm{{Type: "NOSPACE"}}, objects: []string{
				cluster(3, "True", "QuorumHealthy"), readyVoter,
				`Pod n {status: {phase: Running, conditions: [{type: Ready, status: "True"}]}}`,
				`PersistentVolumeClaim data-n {metadata: {labels: {etcd-operator.cozystack.io/cluster: etcd}, ` +
					`ownerReferences: [{kind: EtcdMember, name: "n", uid: "n", controller: true}], ` +
					`deletionTimestamp: "2030-01-01T11:59:59Z", finalizers: [kubernetes.io/pvc-protection]}}`,
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd",
			has: []string{"Delete keys", "ops compact"}, lacks: []string{"quotaBackendBytes"},
		},
		"an alarm that names a corrupt member": {
			scene: scene{alarms: []remedies.Alarm{{Type: "CORRUPT", Member: "m"}}, objects: []string{cluster(3, "True", "QuorumHealthy")}},
			arg:   "etcdcluster/etcd", chain: "EtcdCluster/etcd", has: []string{"ops replace-member m --etcd=etcd"},
		},
		"an alarm that names most members": {
			scene: scene{
				alarms:  []remedies.Alarm{{Type: "CORRUPT", Member: "m"}, {Type: "CORRUPT", Member: "n"}},
				objects: []string{cluster(3, "True", "QuorumHealthy")},
			},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd", has: []string{"Restore a Backup"}, lacks: []string{"replace-member"},
		},
		"an alarm that cannot be ruled out": {
			scene: scene{objects: []string{
				cluster(0, "False", "QuorumLost"), readyVoter, readyPod, lostVoter,
				`Pod m {status: {containerStatuses: [{name: etcd, state: {running: {}}}]}}`,
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd EtcdMember/m Pod/m",
			has: []string{"rule out a full database", "do not restart the remaining ones"},
		},
		"a member's missing Secret": {
			scene: scene{objects: []string{
				cluster(2, "True", "QuorumAvailable"), unreadyMember, `Secret there {}`,
				`Pod m {spec: {volumes: [{secret: {secretName: there}}, {secret: {secretName: tls}}]}, status: {phase: Pending}}`,
				`Event e {type: Warning, reason: FailedMount, message: timed out, involvedObject: {uid: m}}`,
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd EtcdMember/m Pod/m Secret/tls", has: []string{"event FailedMount: timed out"},
		},
		"a healthy cluster": {
			scene: scene{objects: []string{cluster(3, "True", "QuorumHealthy")}},
			arg:   "etcdcluster/etcd", chain: "EtcdCluster/etcd", fine: true, has: []string{"No problem found."},
		},
		"a cluster that a failed restore left fenced": {
			scene: scene{objects: []string{
				backup, restoreJob("r", "", status("Failed", "RecreateRefused", "", deleted)),
				`Lease etcd-lock.cozy-etcd.io {metadata: {labels: {cozy-etcd.io/fence: "on"}, annotations: {cozy-etcd.io/fence-restorejob: r}}}`,
			}},
			arg: "etcdcluster/etcd", chain: "EtcdCluster/etcd RestoreJob/r", has: []string{"its fence prevents an empty one"},
		},
		"no controller": {
			scene: scene{objects: []string{
				backupJob("j", "status: {}"), `Deployment c {metadata: {labels: {app.kubernetes.io/name: etcd-controller}}, spec: {replicas: 0}}`,
			}},
			arg: "bjob/j", chain: "BackupJob/j Deployment/ns/c", has: []string{"no controller has picked it up", "scale deployment/c --replicas=1"},
		},
		"a retry keeps the scope of the restore": {
			scene: scene{objects: []string{
				backup, restoreJob("r", "controlPlane: a/b", status("Failed", "SafetySnapshotFailed", "put: the bucket does not exist")),
				cluster(3, "True", "QuorumHealthy"),
			}},
			arg: "rjob/r", chain: "RestoreJob/r EtcdCluster/etcd",
			has: []string{"Remedy:\n  Fix the cause", "restore b --control-plane=a/b --safety-snapshot=false -n", "b --control-plane=a/b -n"},
		},
		"no retry that would drop an option": {
			scene: scene{objects: []string{backup, restoreJob("r", "controlplane: a/b", status("Failed", "DeadlineExceeded", ""))}},
			arg:   "rjob/r", chain: "RestoreJob/r EtcdCluster/etcd", lacks: []string{"restore b"},
		},
		"a Plan's last job": {
			scene: scene{objects: []string{
				`Plan p {spec: {` + app + `, backupClassName: s3}, status: {conditions: [{type: Ready, status: "True", reason: Scheduled}]}}`,
				`BackupJob j {spec: {` + app + `, planRef: {name: p}}, ` + status("Failed", "ClusterParked", "") + `}`,
			}},
			arg: "plan/p", chain: "Plan/p BackupJob/j", has: []string{"replicas to 1", "backup --wait --etcd=etcd --class=s3"},
		},
		"a marked Backup can be pinned": {
			scene: scene{objects: []string{
				`Backup b {metadata: {annotations: {cozy-etcd.io/remove: "true"}}, spec: {` + app + `}, status: {phase: Ready}}`,
			}},
			arg:   "backup/b",
			chain: "Backup/b",
			has:   []string{"annotate --overwrite backups.backups.cozystack.io/b cozy-etcd.io/remove=false"},
		},
		"a damaged Backup": {
			scene: scene{objects: []string{
				`Backup b {spec: {` + app + `}, ` + status("Failed", "ArtifactBroken", "bad page", `{type: Verified, status: "False"}`) + `}`,
			}},
			arg: "backup/b", chain: "Backup/b", has: []string{"bad page", "backups --etcd=etcd", "cozy-etcd.io/next-proof=now"},
		},
		"a Backup at the previous address of its store": {
			scene: scene{objects: []string{
				`Backup b {spec: {` + app + `}, status: {phase: Ready, conditions: [
					{type: Stored, status: Unknown, reason: DestinationMismatch, message: declare the move}]}}`,
			}},
			arg:   "backup/b",
			chain: "Backup/b",
			has:   []string{"declare the move", "must correct the strategy"},
			lacks: []string{"next-proof"},
		},
		"a commit that waits for confirmation": {
			scene: scene{objects: []string{
				`Etcd etcd {status: {conditions: [` + ready("WaitingForConfirmation", "") + `]}}`,
				`EtcdOpsRequest o {metadata: {labels: {cozy-etcd.io/edited-cluster: etcd}}, ` +
					`spec: {clusterRef: {name: etcd}, type: StorageMigration}, status: {phase: Proposed, ` +
					`message: "would recreate. Stop writers, then confirm with: kubectl -n ns patch", ` +
					`proposal: {summary: "would recreate. Stop writers"}, ` +
					`conditions: [` + ready("WaitingForApproval", "") + `]}}`,
			}},
			arg: "etcd/etcd", chain: "Etcd/etcd EtcdOpsRequest/o", has: []string{"Stop writers\n", "kubectl cozy-etcd ops approve o -n ns"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			e, text := c.explain(t, c.arg)
			require.Equal(t, c.chain, chain(e.Object), text)
			require.Equal(t, !c.fine, e.NeedsAttention, text)
			require.True(t, c.fine || len(e.Remedy) > 0, text)
			for _, s := range c.has {
				require.Contains(t, text, s)
			}
			for _, s := range c.lacks {
				require.NotContains(t, text, s)
			}
		})
	}
}

func TestALongChainIsCutShort(t *testing.T) {
	var s scene
	for i := range 3 * maxObjects {
		s.objects = append(s.objects,
			request(fmt.Sprint("r", i), "Restart", fmt.Sprintf(`status: {phase: Progressing, carriedBy: r%d}`, i+1)))
	}
	e, _ := s.explain(t, "etcdops/r0")
	require.Len(t, strings.Fields(chain(e.Object)), maxObjects)
}

func TestAMissingObjectIsAnError(t *testing.T) {
	explainer := scene{}.explainer(t)
	for _, kind := range kinds.All {
		_, err := explainer.Explain(t.Context(), kinds.Ref{Kind: kind, Name: "x"})
		require.True(t, apierrors.IsNotFound(err), "%s: %v", kind.Name, err)
	}
}

func TestRedact(t *testing.T) {
	for _, line := range []string{
		"AWS_SECRET_ACCESS_KEY=hunter2 x", `{"password":"a hunter2"}`, `{\"token\":\"hunter2\"}`, "https://root:hunter2@s3/x",
		"GET /b?X-Amz-Signature=hunter2&x=1", "Authorization: AWS4-HMAC-SHA256 hunter2", "--password=hunter2", "secretKey: hunter2",
		"-----BEGIN EC PRIVATE KEY-----\nhunter2\n-----END EC PRIVATE KEY-----",
	} {
		require.NotContains(t, redact(line), "hunter2")
	}
	for _, line := range []string{`secret "etcd-tls" not found`, "dial https://s3:9000/x: invalid auth token: expired"} {
		require.Equal(t, line, redact(line))
	}
	require.Equal(t, "https://root:[redacted]@s3/x", redact("https://root:hunter2@s3/x"))
}
