package status

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/datasize"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// report is the status of one etcd. Its JSON form is the output of "status -o json".
type report struct {
	*fleet.Etcd
	Members       []*member       `json:"members,omitempty"`
	Alarms        []alarm         `json:"alarms,omitempty"`
	ControlPlanes []*controlPlane `json:"controlPlanes,omitempty"`
	// Keys is the number of all keys, if the control planes' keys were counted.
	Keys int64 `json:"keys,omitempty"`
	// DataBytes is the size of all keys and values in the newest verified Backup, if that records it.
	DataBytes *int64 `json:"dataBytes,omitempty"`
	// Problems says what needs attention, and what to do.
	Problems []string `json:"problems,omitempty"`
	// Errors and Omitted say what could not be read.
	Errors  []string           `json:"errors,omitempty"`
	Omitted []command.Omission `json:"omitted,omitempty"`

	failedBackup *backupsv1alpha1.BackupJob
}

type member struct {
	Name    string `json:"name"`
	Node    string `json:"node,omitempty"`
	Ready   bool   `json:"ready"`
	Learner bool   `json:"learner,omitempty"`
	Version string `json:"version,omitempty"`
	// QuotaBytes is the quota that the member was started with.
	QuotaBytes int64 `json:"quotaBytes"`
	// Problem is why it does not run or does not respond.
	Problem string `json:"problem,omitempty"`
	// Status is the member's own answer. It is nil if the member was not asked or did not respond.
	Status *memberStatus `json:"status,omitempty"`

	host, id string
	pod      string // empty unless the Pod's etcd is running
	down     bool   // it is known not to run or not to respond
	probe    etcd.ProbeResult
}

type memberStatus struct {
	Leader     bool  `json:"leader"`
	HasLeader  bool  `json:"hasLeader"`
	Revision   int64 `json:"revision"`
	SizeBytes  int64 `json:"sizeBytes"`
	InUseBytes int64 `json:"inUseBytes"`
}

type alarm struct {
	Type   string `json:"type"`
	Member string `json:"member,omitempty"`
}

type controlPlane struct {
	Name    string `json:"name"` // namespace/name
	Version string `json:"version,omitempty"`
	// State is empty for a control plane that is known only from the newest Backup.
	State string `json:"state,omitempty"`
	Keys  *int64 `json:"keys,omitempty"`
	// DataBytes is its part of the report's DataBytes.
	DataBytes *int64 `json:"dataBytes,omitempty"`

	prefix string
}

// States of a control plane, beside those that Kamaji reports.
const (
	halfRestored = "HalfRestored"
	scaledToZero = "ScaledToZero"
)

// reader adds the details to a summary. None of them is essential, so each failure only leaves a note.
type reader struct {
	client.Reader
	config  func() (*rest.Config, error)
	now     time.Time
	omitted command.Omissions
	errors  []string
	// firstError is the cause of the first omission or error.
	firstError error
	// cluster and connector are set once the members have been asked.
	cluster   *unstructured.Unstructured
	connector members.Connector
}

// ok records an error, and reports whether there was none.
func (r *reader) ok(what string, err error) bool {
	r.firstError = cmp.Or(r.firstError, err)
	if other := r.omitted.Tolerate(what, err); other != nil {
		r.errors = append(r.errors, what+": "+command.Explain(other))
	}
	return err == nil
}

// read asks the members first, because the assessment depends on their answers.
func (r *reader) read(ctx context.Context, env *command.Env, source fleet.Source, key client.ObjectKey) (*report, error) {
	s := &report{Etcd: fleet.New(key.Namespace, key.Name)}
	r.readCluster(ctx, s)
	if len(s.Members) > 0 {
		source.Observed = map[client.ObjectKey]*protectionv1alpha1.HealthCheck{key: s.observation()}
	}
	var omitted command.Omissions
	var err error
	if s.Etcd, err = assess(ctx, env, source, key, &omitted); err != nil {
		return nil, err
	}
	r.omitted.Add(omitted.List()...)
	if why := s.WhyNotInspected(); why != "" && s.Health != protectionv1alpha1.HealthUnknown {
		r.errors = append(r.errors, "problems with certificates: "+why)
	}
	r.readControlPlanes(ctx, s)
	r.readKeyCounts(ctx, s)
	r.readSizes(ctx, s)
	r.readFailedJobs(ctx, s)
	s.listProblems()
	s.Errors = r.errors
	s.Omitted = r.omitted.List()
	return s, nil
}

// Alarms asks the members of an etcd for its alarms. It maps each type to a member that it was raised for, or to "" if it names none.
func Alarms(ctx context.Context, env *command.Env, c client.Reader, key client.ObjectKey) (map[string]string, error) {
	r := &reader{Reader: c, config: env.RESTConfig}
	s := &report{Etcd: fleet.New(key.Namespace, key.Name)}
	r.readCluster(ctx, s)
	alarms := map[string]string{}
	for _, a := range s.Alarms {
		alarms[a.Type] = cmp.Or(alarms[a.Type], a.Member)
	}
	return alarms, r.firstError
}

func (r *reader) readCluster(ctx context.Context, s *report) {
	u, err := lineage.RunningCluster(ctx, r, s.Namespace, s.Name)
	if !r.ok("members", err) || u == nil {
		return
	}
	cluster, err := etcdv1alpha2.ClusterOf(u)
	if !r.ok("members", err) {
		return
	}
	in := []client.ListOption{client.InNamespace(s.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: s.Name}}
	memberList, podList := &etcdv1alpha2.EtcdMemberList{}, &corev1.PodList{}
	if !r.ok("members", r.List(ctx, memberList, in...)) {
		return
	}
	podsKnown := r.ok("nodes, leader, sizes and alarms", r.List(ctx, podList, in...))
	for i := range memberList.Items {
		m := specdiff.Member{EtcdMember: &memberList.Items[i]}
		if !metav1.IsControlledBy(m, cluster) || m.Spec.Dormant {
			continue
		}
		if at := slices.IndexFunc(podList.Items, func(p corev1.Pod) bool { return metav1.IsControlledBy(&p, m) }); at >= 0 {
			m.Pod = &podList.Items[at]
		}
		s.Members = append(s.Members, newMember(m, podsKnown, r.now))
	}
	r.askMembers(ctx, s, u, cluster)
}

func newMember(m specdiff.Member, podsKnown bool, now time.Time) *member {
	found := &member{
		Name: m.Name, Ready: meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady), Learner: !m.Status.IsVoter,
		Version: m.RunningVersion(), QuotaBytes: m.RunningQuota(), host: m.Host(), id: m.Status.MemberID,
	}
	if m.Pod != nil {
		found.Node = m.Pod.Spec.NodeName
	}
	if !podsKnown {
		return found
	}
	if m.Pod == nil {
		found.setDown("it has no Pod")
		return found
	}
	if _, running := pods.RunningSince(m.Pod, "etcd"); running {
		found.pod = m.Pod.Name
		found.Ready = pods.Serving(m.Pod)
	} else {
		found.setDown(cmp.Or(pods.Diagnose(m.Pod, now), "etcd is not running; its Pod is "+string(m.Pod.Status.Phase)))
	}
	return found
}

// setDown overrides the operator's view, which lags.
func (m *member) setDown(why string) { m.down, m.Ready, m.Problem = true, false, why }

func (r *reader) readControlPlanes(ctx context.Context, s *report) {
	finder := kamaji.Finder{Reader: r}
	_, users, err := finder.ControlPlanes(ctx, s.Namespace, s.Name)
	if !r.ok("current control planes", err) {
		r.readRecordedControlPlanes(ctx, s)
		return
	}
	for i := range users {
		p := &users[i]
		found := &controlPlane{
			Name: kamaji.QualifiedName(p), Version: cmp.Or(p.Status.Kubernetes.Version.Version, p.Spec.Kubernetes.Version),
			State: cmp.Or(p.Status.Kubernetes.Version.Status, "Unknown"), prefix: "/" + kamaji.SchemaOf(p) + "/",
		}
		if _, half := p.Annotations[backupsv1alpha1.AnnotationHalfRestored]; half {
			found.State = halfRestored
		} else if ptr.Deref(p.Spec.ControlPlane.Deployment.Replicas, 1) == 0 {
			found.State = scaledToZero
		}
		s.ControlPlanes = append(s.ControlPlanes, found)
	}
}

// readRecordedControlPlanes uses the list in the newest Backup, which a tenant may read.
func (r *reader) readRecordedControlPlanes(ctx context.Context, s *report) {
	b := &backupsv1alpha1.Backup{}
	if s.NewestBackup == nil || r.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: s.NewestBackup.Name}, b) != nil {
		return
	}
	recorded, _ := backupstrategy.ControlPlanesOf(b)
	for _, p := range recorded {
		s.ControlPlanes = append(s.ControlPlanes,
			&controlPlane{Name: p.Namespace + "/" + p.Name, Version: p.KubernetesVersion, prefix: "/" + p.DataStoreSchema + "/"})
	}
}

// readSizes adds the size of each control plane in the newest verified Backup.
func (r *reader) readSizes(ctx context.Context, s *report) {
	b := &backupsv1alpha1.Backup{}
	if s.NewestVerifiedBackup == nil || r.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: s.NewestVerifiedBackup.Name}, b) != nil {
		return
	}
	sizes, recorded := datasize.Parse(b.Annotations[backupsv1alpha1.AnnotationDataBytes])
	if !recorded {
		return
	}
	s.DataBytes = &sizes.Total
	for _, p := range s.ControlPlanes {
		if bytes, listed := sizes.Roots[strings.Trim(p.prefix, "/")]; listed {
			p.DataBytes = &bytes
		}
	}
}

// readFailedJobs finds the last backup that failed after the newest Backup. The summary has already reported the error of this list.
func (r *reader) readFailedJobs(ctx context.Context, s *report) {
	_ = command.Each(ctx, r, &backupsv1alpha1.BackupJobList{}, func(j *backupsv1alpha1.BackupJob) {
		superseded := s.NewestBackup != nil && !j.CreationTimestamp.After(s.NewestBackup.TakenAt.Time) ||
			s.failedBackup != nil && j.CreationTimestamp.Before(&s.failedBackup.CreationTimestamp)
		if command.RefersTo(j.Spec.ApplicationRef, s.Name) && !superseded && j.Status.Phase == backupsv1alpha1.BackupJobFailed {
			s.failedBackup = j.DeepCopy()
		}
	}, client.InNamespace(s.Namespace))
}
