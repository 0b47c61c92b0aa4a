package status

import (
	"cmp"
	"context"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moves"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// report is the status of one etcd: its assessment, and details. Its JSON form is the output of "status -o json".
type report struct {
	*fleet.Etcd
	Members       []*member       `json:"members,omitempty"`
	Alarms        []alarm         `json:"alarms,omitempty"`
	ControlPlanes []*controlPlane `json:"controlPlanes,omitempty"`
	// LeftBehind has the keys of control planes that have moved to another etcd.
	LeftBehind []moves.Leftover `json:"leftBehind,omitempty"`
	// Keys is the number of all keys, if the control planes' keys were counted.
	Keys int64 `json:"keys,omitempty"`
	// DataBytes is the size of all keys and values in the newest verified Backup, if that Backup records it.
	DataBytes *int64 `json:"dataBytes,omitempty"`
	// Problems says what needs attention, and what to do.
	Problems []string `json:"problems,omitempty"`
	// Deleted describes the deleted Kubernetes applications of an own etcd, with commands.
	Deleted []hint.Step `json:"deleted,omitempty"`
	// Errors says what could not be read because of an error.
	Errors []string `json:"errors,omitempty"`
	// Omitted says what could not be read for lack of RBAC permissions.
	Omitted []command.Omission `json:"omitted,omitempty"`

	crashes []protectionv1alpha1.Crash
}

func newReport(key client.ObjectKey) *report {
	return &report{Etcd: fleet.New(key.Namespace, key.Name)}
}

type member struct {
	Name    string `json:"name"`
	Node    string `json:"node,omitempty"`
	Ready   bool   `json:"ready"`
	Learner bool   `json:"learner,omitempty"`
	Version string `json:"version,omitempty"`
	// QuotaBytes is the quota that the member was started with.
	QuotaBytes int64 `json:"quotaBytes"`
	// Problem says why the member does not run or does not respond.
	Problem string `json:"problem,omitempty"`
	// Status is the member's own answer. It is nil if the member was not asked or did not respond.
	Status *memberStatus `json:"status,omitempty"`

	host string
	// id is etcd's ID of the member, in hexadecimal.
	id string
	// pod is the name of the member's Pod. It is empty unless etcd is running in that Pod.
	pod string
	// down means that the member is known not to run or not to respond.
	down  bool
	probe etcd.ProbeResult
}

type memberStatus struct {
	Leader     bool  `json:"leader"`
	HasLeader  bool  `json:"hasLeader"`
	Revision   int64 `json:"revision"`
	SizeBytes  int64 `json:"sizeBytes"`
	InUseBytes int64 `json:"inUseBytes"`
}

// alarm is the JSON form of a remedies.Alarm.
type alarm struct {
	Type    string `json:"type"`
	Member  string `json:"member,omitempty"`
	Removed bool   `json:"-"`
}

type controlPlane struct {
	// Name has the form NAMESPACE/NAME.
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	// State is empty for a control plane that is known only from the newest Backup.
	State string `json:"state,omitempty"`
	Keys  *int64 `json:"keys,omitempty"`
	// DataBytes is the control plane's part of the report's DataBytes.
	DataBytes *int64 `json:"dataBytes,omitempty"`

	// prefix is the common prefix of the control plane's keys in etcd.
	prefix string
}

// States of a control plane, in addition to those that Kamaji reports.
const (
	stateHalfRestored = "HalfRestored"
	stateScaledToZero = "ScaledToZero"
)

// collector reads the parts of a report. None of the details is essential, so a failure to read one only leaves a note.
type collector struct {
	client.Reader
	restConfig func() (*rest.Config, error)
	now        time.Time

	// omitted and errors are the notes. They become Omitted and Errors in the report.
	omitted command.Omissions
	errors  []string
	// firstError is the cause of the first note.
	firstError error

	// cluster and connector are set once the members have been asked.
	cluster   *unstructured.Unstructured
	connector members.Connector
	// controlPlanes is nil if they could not be listed.
	controlPlanes *moves.Map
}

// noteFailure records that a part of the report could not be read. A missing RBAC permission goes into c.omitted, and
// any other error into c.errors.
func (c *collector) noteFailure(what string, err error) {
	if c.firstError == nil {
		c.firstError = err
	}
	if otherErr := c.omitted.Tolerate(what, err); otherErr != nil {
		c.errors = append(c.errors, what+": "+command.Explain(otherErr))
	}
}

// readAssessment reads the part of a report from which its problems follow. It asks the members first, because the
// assessment depends on their answers.
func (c *collector) readAssessment(
	ctx context.Context, env *command.Env, source fleet.Source, key client.ObjectKey,
) (*report, error) {
	r := newReport(key)
	c.readMembers(ctx, r)
	if len(r.Members) > 0 {
		source.Observed = map[client.ObjectKey]*protectionv1alpha1.HealthCheck{key: r.observation()}
	}

	// assessOne gets a separate list of omissions, because it clears that list if it uses the EtcdProtection.
	var omitted command.Omissions
	assessed, err := assessOne(ctx, env, source, key, &omitted)
	if err != nil {
		return nil, err
	}
	r.Etcd = assessed
	c.omitted.Add(omitted.List()...)

	// Only the controller inspects certificates, so note if its result is missing. If the health is unknown, the report
	// already names the same cause.
	if why := r.WhyNotInspected(); why != "" && r.Health != protectionv1alpha1.HealthUnknown {
		c.errors = append(c.errors, "problems with certificates: "+why)
	}
	return r, nil
}

// readReport reads the whole report.
func (c *collector) readReport(
	ctx context.Context, env *command.Env, source fleet.Source, key client.ObjectKey,
) (*report, error) {
	r, err := c.readAssessment(ctx, env, source, key)
	if err != nil {
		return nil, err
	}

	c.readControlPlanes(ctx, r)
	c.readKeyCounts(ctx, r)
	c.readLeftovers(ctx, r)
	c.readSizes(ctx, r)
	r.Deleted = c.readDeleted(ctx, r.Etcd)

	r.listProblems()
	r.Errors = c.errors
	r.Omitted = c.omitted.List()
	return r, nil
}

// Alarms asks the members of an etcd for its alarms, and counts the members.
func Alarms(
	ctx context.Context, env *command.Env, kube client.Reader, key client.ObjectKey,
) (remedies.AlarmFacts, error) {
	c := &collector{Reader: kube, restConfig: env.RESTConfig}
	r := newReport(key)
	c.readMembers(ctx, r)
	return r.alarmFacts(), c.firstError
}

// readMembers adds the members of the running cluster to the report, with their own answers and their alarms.
func (c *collector) readMembers(ctx context.Context, r *report) {
	const what = "members"
	rawCluster, err := lineage.RunningCluster(ctx, c, r.Namespace, r.Name)
	if err != nil {
		c.noteFailure(what, err)
		return
	}
	if rawCluster == nil {
		return
	}
	cluster, err := etcdv1alpha2.ClusterOf(rawCluster)
	if err != nil {
		c.noteFailure(what, err)
		return
	}

	ofCluster := []client.ListOption{
		client.InNamespace(r.Namespace),
		client.MatchingLabels{etcdv1alpha2.LabelCluster: r.Name},
	}
	owned, err := members.Of(ctx, c, cluster)
	if err != nil {
		c.noteFailure(what, err)
		return
	}
	podList := &corev1.PodList{}
	podsErr := c.List(ctx, podList, ofCluster...)
	if podsErr != nil {
		c.noteFailure("nodes, leader, sizes and alarms", podsErr)
	}
	r.crashes = assessment.CrashesOf(podList.Items, c.now)

	for i := range owned {
		objects := members.Reported(&owned[i])
		if objects.Spec.Dormant {
			continue
		}
		if podsErr == nil {
			objects = objects.WithPodFrom(podList.Items)
		}
		r.Members = append(r.Members, newMember(rolloutdiff.Member{Member: objects}, c.now))
	}
	c.askMembers(ctx, r, rawCluster, cluster)
}

// newMember describes a member from its EtcdMember and its Pod.
func newMember(objects rolloutdiff.Member, now time.Time) *member {
	m := &member{
		Name:       objects.Name,
		Ready:      objects.Ready(),
		Learner:    !objects.Status.IsVoter,
		Version:    objects.RunningVersion(),
		QuotaBytes: objects.RunningQuota(),
		host:       objects.Host(),
		id:         objects.Status.MemberID,
	}
	pod := objects.Pod
	if pod != nil {
		m.Node = pod.Spec.NodeName
	}
	if objects.PodUnknown {
		return m
	}

	if pod == nil {
		cause := objects.Annotations[opsv1alpha1.AnnotationPodMissing]
		m.setDown(strings.TrimSuffix("it has no Pod: "+cause, ": "))
		return m
	}
	if _, running := pods.RunningSince(pod, "etcd"); !running {
		m.setDown(cmp.Or(pods.Diagnose(pod, now), "etcd is not running; its Pod is "+string(pod.Status.Phase)))
		return m
	}
	m.pod = pod.Name
	return m
}

// setDown records that a member is down. It overrides the operator's view, which may be out of date.
func (m *member) setDown(why string) {
	m.down = true
	m.Ready = false
	m.Problem = why
}

// quotaPercent returns how much of its quota the member's database takes. The member must have a Status.
func (m *member) quotaPercent() int64 {
	return 100 * m.Status.SizeBytes / m.QuotaBytes
}

// readControlPlanes adds the control planes that use the etcd. If they cannot be listed, it adds those that the newest
// Backup records.
func (c *collector) readControlPlanes(ctx context.Context, r *report) {
	all, err := moves.Load(ctx, c, client.ObjectKey{Namespace: r.Namespace, Name: r.Name})
	if err != nil {
		c.noteFailure("current control planes", err)
		c.readRecordedControlPlanes(ctx, r)
		return
	}

	c.controlPlanes = all
	for i := range all.Users {
		tcp := &all.Users[i]
		plane := &controlPlane{
			Name:    kamaji.QualifiedName(tcp),
			Version: cmp.Or(tcp.Status.Kubernetes.Version.Version, tcp.Spec.Kubernetes.Version),
			State:   cmp.Or(tcp.Status.Kubernetes.Version.Status, "Unknown"),
			prefix:  kamaji.SchemaOf(tcp).Prefix(),
		}
		restore, err := kamaji.RestoreStateOf(ctx, c, tcp)
		if err != nil {
			c.noteFailure("the restores of control plane "+plane.Name, err)
		}
		if restore.HalfRestored() {
			plane.State = stateHalfRestored
		} else if ptr.Deref(tcp.Spec.ControlPlane.Deployment.Replicas, 1) == 0 {
			plane.State = stateScaledToZero
		}
		r.ControlPlanes = append(r.ControlPlanes, plane)
	}
}

// readRecordedControlPlanes adds the control planes that the newest Backup records. A tenant may read that Backup.
func (c *collector) readRecordedControlPlanes(ctx context.Context, r *report) {
	if r.NewestBackup == nil {
		return
	}
	backup := &backupsv1alpha1.Backup{}
	if err := c.Get(ctx, client.ObjectKey{Namespace: r.Namespace, Name: r.NewestBackup.Name}, backup); err != nil {
		return
	}

	for _, plane := range backupstrategy.ControlPlanesIn(backup) {
		r.ControlPlanes = append(r.ControlPlanes, &controlPlane{
			Name:    plane.QualifiedName(),
			Version: plane.KubernetesVersion,
			prefix:  plane.Prefix(),
		})
	}
}

// readSizes adds the size that each control plane has in the newest verified Backup.
func (c *collector) readSizes(ctx context.Context, r *report) {
	if r.NewestVerifiedBackup == nil {
		return
	}
	backup := &backupsv1alpha1.Backup{}
	key := client.ObjectKey{Namespace: r.Namespace, Name: r.NewestVerifiedBackup.Name}
	if err := c.Get(ctx, key, backup); err != nil {
		return
	}
	sizes, recorded := snapshotinfo.ParseDataSizes(backup.Annotations[backupsv1alpha1.AnnotationDataBytes])
	if !recorded {
		return
	}

	r.DataBytes = &sizes.Total
	for _, plane := range r.ControlPlanes {
		// The sizes are recorded by root, which is the first segment of a key.
		root := strings.Trim(plane.prefix, "/")
		if bytes, listed := sizes.Roots[root]; listed {
			plane.DataBytes = &bytes
		}
	}
}
