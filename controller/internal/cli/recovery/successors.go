package recovery

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// moveJobPrefix begins the names of the RestoreJobs that write a control plane's data below the prefix of its successor.
const moveJobPrefix = jobPrefix + "move-"

// observeSuccessor notes a control plane that was created again, and to which Kamaji has given another prefix. Names are reused, so it
// gets the data only if the user names it.
func (s *session) observeSuccessor(t *tenant, p *controlPlane, live *unstructured.Unstructured) {
	schema, _, _ := unstructured.NestedString(live.Object, "status", "storage", "setup", "schema")
	wanted, _, _ := unstructured.NestedString(live.Object, "spec", "dataStoreSchema")
	included := s.restore.Names(restoreflags.IncludeControlPlanes)
	named := slices.Contains(included, p.name.String()) || !s.all && slices.Contains(included, p.name.Name)
	switch {
	case !p.exists || p.survived || cmp.Or(schema, wanted) == p.listed.DataStoreSchema || t.hasMoved(p, live.GetCreationTimestamp()):
	case schema == "" && named:
		p.withoutData = "Kamaji has not reported its key prefix yet"
	case schema == "":
		t.warnf("Kamaji has not reported the key prefix of control plane %s yet. Run this command again once it has", p.name)
	case p.listed.HalfRestored:
		p.withoutData = "it has a new key prefix, and is half restored in this snapshot"
	case !named:
		p.withoutData = "it has a new key prefix. To replace its data with its predecessor's, Secrets included, add " + p.includeFlag()
	default:
		p.successor = live.GetUID()
	}
}

func (p *controlPlane) includeFlag() string { return "--include-control-planes=" + p.name.String() }

// hasMoved reports whether any RestoreJob has given a successor its data since the etcd was recovered. The job may have been deleted.
func (t *tenant) hasMoved(p *controlPlane, created metav1.Time) bool {
	return t.restored && slices.ContainsFunc(clusterspec.History(t.cluster), func(e clusterspec.HistoryEntry) bool {
		return e.FromPrefix == "/"+p.listed.DataStoreSchema+"/" && !e.At.Before(&created) && !e.At.Before(&t.job.CreationTimestamp)
	})
}

// moveKeys restores the recovered state of each successor below its new prefix. One that fails does not hold up the others.
func (s *session) moveKeys(ctx context.Context, t *tenant) error {
	for _, p := range t.controlPlanes {
		if p.successor == "" {
			continue
		}
		job, err := s.moveJob(ctx, t, p)
		if job != nil && err == nil {
			err = s.followJob(ctx, t, job)
		}
		if err != nil {
			p.withoutData = command.Explain(err)
			continue
		}
		s.say(t, "the previous keys of %s remain below /%s/. Once it works, delete them with etcdctl", p.name, p.listed.DataStoreSchema)
	}
	return ctx.Err()
}

// moveJob returns the running job of a successor, or a new one. It returns nil if one has succeeded since the etcd was recovered.
func (s *session) moveJob(ctx context.Context, t *tenant, p *controlPlane) (*backupsv1alpha1.RestoreJob, error) {
	prefix := moveJobPrefix + digest(string(t.job.UID + p.successor))[:12] + "-"
	for attempt := 1; ; attempt++ {
		job := &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{Namespace: t.name.Namespace, Name: prefix + strconv.Itoa(attempt)}}
		exists, err := s.exists(ctx, client.ObjectKeyFromObject(job), job)
		switch state := kinds.StateOf(job); {
		case err != nil, dataRestored(state):
			return nil, err
		case !exists:
			return job, s.createMoveJob(ctx, t, p, job)
		case !state.Ended:
			return job, nil
		}
	}
}

func (s *session) createMoveJob(ctx context.Context, t *tenant, p *controlPlane, job *backupsv1alpha1.RestoreJob) (err error) {
	options := restoreflags.Options{restoreflags.ControlPlane: p.name.String(), restoreflags.FromPrefix: p.listed.DataStoreSchema}
	options[restoreflags.IncludeControlPlanes] = p.name.String() // the base of a change log may not list its predecessor
	for _, name := range []string{restoreflags.RecoveryRevision, "restoreTimeoutSeconds", "allowUnknownEncryptionKeys"} {
		if value := cmp.Or(s.restore[name], restoreflags.Of(t.job)[name]); value != nil {
			options[name] = value
		}
	}
	job.Spec.BackupRef = t.job.Spec.BackupRef
	if job.Spec.Options, err = options.Raw(); err != nil {
		return err
	}
	if err := s.storePrivateKey(ctx); err != nil {
		return err
	}
	return s.client.Create(ctx, job)
}
