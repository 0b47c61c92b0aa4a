// Package replace has the steps that only the method Replace takes: it deletes the EtcdCluster, and recreates it from a staged snapshot.
package replace

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Method is the part of Replace in the shared steps.
var Method = steps.Method{
	Verify: verifySnapshot, Check: Check, CompleteReport: addPastRestores,
	ControlPlanes: controlPlanesToScale,
	BeforeSafety:  dryRunRecreate, // a restore that cannot complete leaves no Backup behind
	SkipSafety:    skipSafety,
}

// verifySnapshot also compares the snapshot's keys with the live ones.
func verifySnapshot(ctx context.Context, rc *steps.Context) error {
	namespace, owner, source, version := rc.Job.Namespace, string(rc.Job.UID), rc.Checkpoint.Source, rc.Checkpoint.EtcdVersion
	login := LoginOf(clusterspec.WithChanges(rc.Checkpoint))
	cluster, unwritten, reviewer := rc.Cluster, rc.Checkpoint.RequireUnmodified, rc.NewReviewer()
	return rc.RunUntilDeadline(ctx, steps.StepVerify, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		if err := checkCanStage(ctx, rc, namespace, owner, source); err != nil {
			return nil, err
		}
		live := openListing(ctx, rc, cluster)
		defer live.close()
		var objects checkpoint.Review
		p, facts, err := rc.Artifacts.Examine(ctx, namespace, source, login, live.All(ctx), func(keys verifier.Keys, facts artifact.Facts) {
			objects = checkObjects(ctx, reviewer, keys, facts.Kubernetes, live.Live)
		})
		p.Minor = cmp.Or(p.Minor, database.MinorOf(version))
		if unwritten {
			p.UnleasedKeys = new(facts.Keys.Keys - facts.LeasedKeys)
		}
		found := report.NewFindings(facts, live.Live)
		if err == nil {
			err = reviewer.Review(ctx, facts, found)
			found.Refusal, found.Warnings = cmp.Or(found.Refusal, objects.Refusal), append(found.Warnings, objects.Warnings...)
		}
		return func(cp *checkpoint.Checkpoint) { cp.Verified, cp.Findings = &p, found }, err
	})
}

// checkCanStage checks that the primary store takes the staged snapshot, before one may be read from a mirror. The first member can read
// only plaintext, with the tenant's credentials, so a mirror never serves for staging.
func checkCanStage(ctx context.Context, rc *steps.Context, namespace, owner string, source location.Source) error {
	if len(source.Copies) == 0 {
		return nil
	}
	source.Key = artifact.PreparedKey(source.Key, owner)
	if err := rc.Artifacts.CheckWritable(ctx, namespace, source); err != nil {
		return fmt.Errorf("the method Replace stages the snapshot in the primary store, which must be writable even if a mirror has a copy; "+
			"repair that store, or use the method Live if etcd is running: %w", err)
	}
	return nil
}

// LoginOf returns how the operator logs in to an EtcdCluster.
func LoginOf(cluster map[string]any) verifier.Login {
	certificate, _, _ := unstructured.NestedString(cluster, "spec", "tls", "client", "operatorClientSecretRef", "name")
	_, own, _ := unstructured.NestedFieldNoCopy(cluster, "spec", "tls", "client", "certManager")
	return verifier.Login{SecretName: members.RootSecret(cluster), CertificateSecretName: certificate, OwnCertificate: own}
}

// checkObjects returns what Kubernetes would do after a Replace. A failure is only a warning, because the running etcd may be broken.
func checkObjects(ctx context.Context, r steps.Reviewer, snapshot verifier.Keys, roots []string, live report.Live) checkpoint.Review {
	if r.Checkpoint.RequireUnmodified || len(roots) == 0 {
		return checkpoint.Review{}
	}
	unchecked := func(err error) checkpoint.Review {
		return checkpoint.Review{Warnings: []string{"the volumes, namespaces and Jobs were not checked: " + status.Brief(err.Error())}}
	}
	ctx, cancel := context.WithTimeout(ctx, steps.ListTimeout)
	defer cancel()
	var space etcd.KeySpace
	if live.Error == "" {
		var err error
		if space, err = r.DialMember(ctx, live.Member); err != nil {
			return unchecked(err)
		}
		defer func() { _ = space.Close() }()
	}
	found, err := keysync.InspectReplace(ctx, snapshot, space, roots, r.Checkpoint.AcceptsVolumeDeletion())
	if err != nil {
		return unchecked(err)
	}
	return checkpoint.Review{Refusal: found.Refusal, Warnings: found.Warnings}
}

// keyListing lists the keys of one live member. If it ends early, the report says so, and the verification does not fail.
type keyListing struct {
	Live report.Live
	Keys etcd.Keys
}

// openListing connects to the member with the highest revision. It never fails: the report says what is missing.
func openListing(ctx context.Context, rc *steps.Context, cluster *unstructured.Unstructured) *keyListing {
	unavailable := func(why string) *keyListing { return &keyListing{Live: report.Live{Error: why}} }
	if cluster == nil {
		return unavailable("there is no live cluster")
	}
	hosts, err := rc.Members().MemberHosts(ctx, cluster)
	if err != nil {
		return unavailable(status.Brief(err.Error()))
	}
	answers := rc.Members().Statuses(ctx, cluster, hosts)
	best, why := -1, "the cluster has no members"
	for i, a := range answers {
		switch {
		case a.Error != "":
			why = "no member answers; last error: " + a.Error
		case a.ClusterID == members.ClusterID(cluster) && (best < 0 || a.Revision > answers[best].Revision):
			best = i
		}
	}
	if best < 0 {
		return unavailable(why)
	}
	l := &keyListing{}
	config, err := rc.TLS(ctx, cluster)
	if err == nil {
		l.Keys, err = rc.Dialer.DialKeys(members.MemberTarget(hosts[best], config))
	}
	if err != nil {
		return unavailable(status.Brief(err.Error()))
	}
	l.Live.Member, _, _ = strings.Cut(hosts[best], ".")
	return l
}

// All returns the keys. An error ends the list and is recorded in Live.
func (l *keyListing) All(ctx context.Context) iter.Seq2[[]byte, error] {
	if l.Keys == nil {
		return nil
	}
	return func(yield func([]byte, error) bool) {
		ctx, cancel := context.WithTimeout(ctx, steps.ListTimeout)
		defer cancel()
		for key, err := range l.Keys.List(ctx) {
			if err != nil {
				l.Live.Error = status.Brief(fmt.Sprintf("the list of live keys ended early: %v", err))
				return
			}
			l.Live.Keys++
			if !yield(key, nil) {
				return
			}
		}
		l.Live.Revision = l.Keys.Revision()
	}
}

func (l *keyListing) close() {
	if l.Keys != nil {
		_ = l.Keys.Close()
	}
}

// addPastRestores adds the downtimes of the application's successful restores, from the times of their conditions.
func addPastRestores(ctx context.Context, rc *steps.Context, out *report.Report) error {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := rc.Reader.List(ctx, jobs, client.InNamespace(rc.Job.Namespace)); err != nil {
		return fmt.Errorf("list RestoreJobs: %w", err)
	}
	var past []report.PastRestore
	for i := range jobs.Items {
		job := &jobs.Items[i]
		gone := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted)
		serving := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionServing)
		if job.Status.Phase != backupsv1alpha1.RestoreJobSucceeded || gone == nil || serving == nil ||
			gone.Status != metav1.ConditionTrue || serving.Status != metav1.ConditionTrue {
			continue
		}
		same, err := restoredApplication(ctx, rc, job, rc.Checkpoint.Application)
		if err != nil {
			return err
		}
		if same {
			past = append(past, report.PastRestore{
				EndedAt: serving.LastTransitionTime.Time, Downtime: serving.LastTransitionTime.Sub(gone.LastTransitionTime.Time),
			})
		}
	}
	out.Downtime = report.SummarizeDowntime(past)
	return nil
}

// restoredApplication reports whether a job restored an application. A job whose Backup is gone does not count.
func restoredApplication(ctx context.Context, rc *steps.Context, job *backupsv1alpha1.RestoreJob, application string) (bool, error) {
	backup := &backupsv1alpha1.Backup{}
	err := rc.Reader.Get(ctx, types.NamespacedName{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}, backup)
	if err != nil {
		return false, client.IgnoreNotFound(err)
	}
	return backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) && backup.Spec.ApplicationRef.Name == application, nil
}
