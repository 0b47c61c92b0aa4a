package restorejob

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Planner runs the checks of a restore for a RestoreJob that an EtcdOpsRequest is going to create.
type Planner struct {
	Tools    Tools
	Verifier *verifier.Verifier
	// Guard returns why this controller begins no new jobs, or "" if it does begin them.
	Guard func(context.Context) string
}

// Blocked returns why no RestoreJob may be created now, or "" if nothing prevents it.
func (p *Planner) Blocked(ctx context.Context) string { return p.Guard(ctx) }

// Precheck runs the checks of a restore with the method Replace, before its snapshot is taken. expected describes what
// the verification of that snapshot is expected to find. A terminal error is the refusal that the restore would give.
func (p *Planner) Precheck(
	ctx context.Context, cluster types.NamespacedName, options *runtime.RawExtension, source location.Source,
	expected snapshotinfo.Verified,
) error {
	rc, err := p.observePlanned(ctx, cluster, options)
	if err != nil {
		return err
	}

	// First come the rules, which find the problems that do not depend on the snapshot.
	if d := Decide(rc.State); d.Verb == statemachine.Fail {
		return fault.Terminalf(d.Reason, "%s", d.Message)
	}
	if err := checkPlanned(ctx, rc, source, expected); err != nil {
		return err
	}
	if state.Refused(rc.State) {
		first := rc.State.Obstacles[0]
		return fault.Terminalf(first.Reason, "%s", first.Message)
	}

	// The remaining checks cover what the verification and the staging will need.
	if _, err := p.Verifier.Workers.Local.Tools.Etcdutl(expected.Minor); err != nil {
		return err
	}
	if expected.AuthEnabled {
		login := replace.LoginOf(clusterspec.WithChanges(rc.Checkpoint))
		if err := p.Verifier.CheckCertificate(ctx, cluster.Namespace, login); err != nil {
			return err
		}
	}
	return p.Verifier.Workers.Check(verifier.RestoreNeeds(cluster.Namespace, expected.DatabaseBytes))
}

// precheckName is the name and UID of the RestoreJob that a precheck assumes.
const precheckName = "precheck"

// observePlanned reads the state as a new dry run of the method Replace would see it. The job and its Backup do not
// exist yet, so it uses placeholders for both.
func (p *Planner) observePlanned(
	ctx context.Context, cluster types.NamespacedName, rawOptions *runtime.RawExtension,
) (*steps.Context, error) {
	placeholder := metav1.ObjectMeta{Namespace: cluster.Namespace, Name: precheckName, UID: precheckName}
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: placeholder}
	backup := &backupsv1alpha1.Backup{ObjectMeta: placeholder}
	backup.Spec.ApplicationRef.Name = cluster.Name

	options, optionsProblem := joboptions.Parse(rawOptions, "")
	options.DryRun = true
	request := &state.Request{
		Options: optionsProblem,
		Backup:  &state.Backup{Phase: backupsv1alpha1.BackupReady, Etcd: true},
	}
	rc := &steps.Context{
		Tools:   &p.Tools,
		Job:     job,
		Request: &steps.Request{Backup: backup, Options: options},
		State:   state.Observed{Now: p.Tools.Now(), Request: request},
	}

	request.Restorable = p.Tools.RestorableMinors

	if err := runObservers(ctx, rc, observeNamespace, steps.ObserveCluster, observeRelease, observeSpec); err != nil {
		return nil, err
	}
	if rc.Cluster == nil {
		return nil, fmt.Errorf("EtcdCluster %s was deleted meanwhile", cluster)
	}
	return rc, nil
}

// checkPlanned finds the obstacles that a planned restore would meet once its snapshot is verified. It sets
// rc.Checkpoint to the checkpoint that the restore would have by then, but does not save it.
func checkPlanned(ctx context.Context, rc *steps.Context, source location.Source, expected snapshotinfo.Verified) error {
	rc.Checkpoint = &checkpoint.Checkpoint{
		Job:         checkpoint.Job{Namespace: rc.Job.Namespace, Name: rc.Job.Name, UID: rc.Job.UID},
		Application: rc.Application(),
		Options:     rc.Request.Options,
		Source:      source,
		Verified:    &expected,
		PreviousUID: rc.LiveUID(),
		Cluster:     rc.Request.Spec,
	}
	return replace.Check(ctx, rc)
}

// readyTimeout bounds each check of Ready, and the deletion of a test object. They run inside a reconcile.
const readyTimeout = 10 * time.Second

// Ready checks that a snapshot can be taken and restored right now: the store accepts an object at the source, the
// scratch directory has enough space, and a worker starts and reaches the store.
func (p *Planner) Ready(ctx context.Context, namespace string, source location.Source) error {
	storeCtx, cancelStore := context.WithTimeout(ctx, readyTimeout)
	defer cancelStore()
	if err := p.Verifier.CheckWritable(storeCtx, namespace, source); err != nil {
		return err
	}

	workerCtx, cancelWorker := context.WithTimeout(ctx, readyTimeout)
	defer cancelWorker()
	source.Key += workerCheckSuffix
	return p.Verifier.ProbeWorker(workerCtx, namespace, source)
}

// These suffixes keep the objects of the checks from being taken for snapshots.
const (
	workerCheckSuffix   = ".worker-check"
	downloadCheckSuffix = ".download-check"
)

// maxTestObjectBytes is enough for two ranges of the operator's download.
const maxTestObjectBytes = 2 * s3.OperatorRangeBytes

// HasDownloadCheck reports whether the owner's download check has a Pod.
func (p *Planner) HasDownloadCheck(ctx context.Context, namespace string, owner types.UID) (bool, error) {
	pod, err := p.Tools.Downloads.Pod(ctx, namespace, owner)
	return pod != nil, err
}

// CheckDownload checks that a new member of a running cluster could download a snapshot of the source's size. That
// snapshot does not exist yet, so a test object stands in for it. It returns a waiting fault until the Pod of the check
// has a result. A terminal fault is the refusal with which the restore would end.
func (p *Planner) CheckDownload(
	ctx context.Context, owner metav1.OwnerReference, cluster *etcdv1alpha2.EtcdCluster, source location.Source,
) error {
	// A skipped check needs no warning here, because the RestoreJob gives one later.
	// With a private store, no member downloads anything.
	if source.Private || p.Tools.Downloads.Skipped(cluster) != nil {
		return nil
	}

	target := downloadcheck.Target{Owner: owner, Cluster: cluster, Object: testObjectFor(source)}
	result, err := p.advanceDownloadCheck(ctx, target)
	if err != nil {
		return err
	}
	if result == nil {
		waiting := fault.Waitingf(backupsv1alpha1.ReasonCheckingDownload, "%s", replace.CheckingDownloadMessage)
		return statemachine.NewBackoffError(waiting, time.Now().Add(downloadcheck.PollInterval))
	}

	if err := p.CleanUpDownloadCheck(ctx, cluster.Namespace, owner.UID, source); err != nil {
		return err
	}
	stakes := downloadresult.Stakes{ClusterExists: true, HasQuorum: true, LargestBytes: source.SizeBytes}
	if refusal := result.Refusal(stakes); refusal != nil {
		return fault.Terminalf(refusal.Reason, "%s. Nothing was stopped or deleted", refusal.Message)
	}
	return nil
}

func testObjectFor(source location.Source) location.Source {
	source.Key += downloadCheckSuffix
	source.SizeBytes = min(source.SizeBytes, maxTestObjectBytes)
	return source
}

// advanceDownloadCheck stores the test object and starts the Pod, unless the Pod exists. The result is nil until the
// check has ended.
func (p *Planner) advanceDownloadCheck(
	ctx context.Context, target downloadcheck.Target,
) (*downloadresult.Result, error) {
	namespace := target.Cluster.Namespace
	pod, err := p.Tools.Downloads.Pod(ctx, namespace, target.Owner.UID)
	if err != nil {
		return nil, err
	}
	if pod != nil {
		return downloadcheck.ResultOf(pod, p.Tools.Now()), nil
	}

	if err := p.Tools.StoreCA.PrepareRestore(ctx, namespace, target.Object, false); err != nil {
		return nil, err
	}
	putCtx, cancel := context.WithTimeout(ctx, downloadcheck.Limit)
	defer cancel()
	if err := p.Verifier.PutTestObject(putCtx, namespace, target.Object); err != nil {
		return nil, fmt.Errorf("store the test object of the download check: %w", err)
	}

	if target.Object.TLS, err = p.Tools.StoreCA.OperatorTLS(ctx, namespace, target.Object.TLS); err != nil {
		return nil, err
	}
	result, err := p.Tools.Downloads.Start(ctx, target)
	if err != nil {
		return nil, fmt.Errorf("%w. To continue without the check, annotate the EtcdCluster with %s=true",
			err, backupsv1alpha1.AnnotationSkipDownloadCheck)
	}
	return result, nil
}

// CleanUpDownloadCheck deletes the Pod and the test object of CheckDownload, if they exist.
func (p *Planner) CleanUpDownloadCheck(
	ctx context.Context, namespace string, owner types.UID, source location.Source,
) error {
	if source.Private {
		return nil
	}
	// The Pod is deleted first, so that no Pod reports a missing object as a failed download.
	if err := p.Tools.Downloads.Delete(ctx, namespace, owner); err != nil {
		return err
	}
	return p.deleteTestObject(ctx, namespace, testObjectFor(source))
}

// deleteTestObject deletes the test object. If the store refuses that, it only logs the error, because a restore works
// without the permission to delete.
func (p *Planner) deleteTestObject(ctx context.Context, namespace string, object location.Source) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()

	err := p.Verifier.DeleteTestObject(ctx, namespace, object)
	if errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrRefused) {
		log.FromContext(ctx).Error(err, "cannot delete the test object of a download check", "key", object.Key)
		return nil
	}
	return err
}
