package soak

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// failedJobAge is enough time for a job to get the label "finished", and then for a Backup to expire.
const failedJobAge = 15 * time.Minute

// leaks returns an error for all API objects and stored objects of a tenant that retention does not explain.
func (r *run) leaks(t *tenant) error {
	keys, err := r.env.Stored(r.ctx, t.Namespace)
	r.must(err)
	keys = slices.DeleteFunc(keys, func(key string) bool { return slices.Contains(t.orphans, key) })
	backups := r.backups(t)
	unexpired := errors.Join(r.leakedBackups(t, backups), r.leakedJobs(t, backups))
	if unexpired != nil && t.retaining {
		// The end of an exception starts the notice period again.
		plan := client.ObjectKey{Namespace: t.Namespace, Name: planName}
		unexpired = errors.Join(unexpired, r.env.StartRetention(r.ctx, plan))
	}
	return errors.Join(r.leakedObjects(t), unexpired, t.leakedKeys(keys, backups), r.leakedReferences(t, backups))
}

// leakedJobs returns an error for BackupJobs that have outlived their Backups, and for EtcdSnapshots that have outlived either.
func (r *run) leakedJobs(t *tenant, backups []backupsv1alpha1.Backup) error {
	jobs := &backupsv1alpha1.BackupJobList{}
	restores := &backupsv1alpha1.RestoreJobList{}
	snapshots := &etcdv1alpha2.EtcdSnapshotList{}
	for _, list := range []client.ObjectList{snapshots, jobs, restores} {
		r.must(t.Client.List(r.ctx, list, client.InNamespace(t.Namespace)))
	}
	for _, j := range jobs.Items {
		stored := slices.ContainsFunc(backups, func(b backupsv1alpha1.Backup) bool { return b.Name == j.Name })
		expired := t.retaining && strings.HasPrefix(j.Name, planName+"-") && time.Since(j.CreationTimestamp.Time) > failedJobAge
		needsBackup := expired || j.Status.Phase == backupsv1alpha1.BackupJobSucceeded
		if !stored && needsBackup {
			return fmt.Errorf("BackupJob %s/%s is %s, and has no Backup", t.Namespace, j.Name, j.Status.Phase)
		}
	}
	for i := range snapshots.Items { // a restore may have several
		s := &snapshots.Items[i]
		if !slices.ContainsFunc(jobs.Items, func(j backupsv1alpha1.BackupJob) bool { return metav1.IsControlledBy(s, &j) }) &&
			!slices.ContainsFunc(restores.Items, func(j backupsv1alpha1.RestoreJob) bool { return metav1.IsControlledBy(s, &j) }) {
			return fmt.Errorf("EtcdSnapshot %s/%s has outlived its job", t.Namespace, s.Name)
		}
		stored := func(b backupsv1alpha1.Backup) bool {
			return b.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName] == s.Name
		}
		if s.Status.Phase == etcdv1alpha2.SnapshotComplete && !slices.ContainsFunc(backups, stored) {
			return fmt.Errorf("EtcdSnapshot %s/%s is complete, and has no Backup", t.Namespace, s.Name)
		}
	}
	return nil
}

// Revisions are padded in these names, so they compare as text.
var (
	baseKey    = regexp.MustCompile(`/changelog/bases/\w+-\w+-(\w+)-(\d+)\.`)
	segmentKey = regexp.MustCompile(`/changelog/(\w+)/\d+-(\d+)\.`)

	copiedBaseKey    = regexp.MustCompile(`^~changelog/bases/(.+)/\w+-\w+-(\w+)-(\d+)\.`)
	copiedSegmentKey = regexp.MustCompile(`^~changelog/segments/.+/(\w+)/\d+-(\d+)\.`)
)

// leakedKeys returns an error for a stored object that no Backup needs. A log starts before its first base, so the segments before the
// oldest base count only once an earlier base has been deleted.
func (t *tenant) leakedKeys(keys []string, backups []backupsv1alpha1.Backup) error {
	oldest := map[string]string{}
	records := 0
	for _, key := range keys {
		if m := baseKey.FindStringSubmatch(key); m != nil {
			if records++; oldest[m[1]] == "" || m[2] < oldest[m[1]] {
				oldest[m[1]] = m[2]
			}
		}
	}
	for log, revision := range oldest {
		if first := t.firstBases[log]; first == "" || revision < first {
			t.firstBases[log] = revision
		}
	}
	for _, key := range keys {
		owner := func(b backupsv1alpha1.Backup) bool {
			return key == storedKey(b) || slices.Contains(backupstrategy.Beside(storedKey(b)), key)
		}
		switch m := segmentKey.FindStringSubmatch(key); {
		case m == nil && !baseKey.MatchString(key) && !slices.ContainsFunc(backups, owner):
			return fmt.Errorf("no Backup has the object %s", key)
		case m == nil:
		case oldest[m[1]] == "":
			if !slices.ContainsFunc(t.orphans, func(orphan string) bool { return strings.Contains(orphan, m[1]) }) {
				return fmt.Errorf("the log of the segment %s has no base", key)
			}
		case m[2] < oldest[m[1]] && t.firstBases[m[1]] < oldest[m[1]]:
			return fmt.Errorf("no base needs the segment %s: the oldest has revision %s", key, oldest[m[1]])
		}
	}
	if records > len(backups) {
		return fmt.Errorf("%s has %d base records for %d Backups", t.Namespace, records, len(backups))
	}
	return nil
}

// leakedLogCopies returns an error for a base record or a segment in the mirror that no copy needs.
func leakedLogCopies(keys []string, copies []mirror.Name) error {
	bases := map[string][]string{}
	for _, key := range slices.Sorted(slices.Values(keys)) { // base records come first
		base := copiedBaseKey.FindStringSubmatch(key)
		segment := copiedSegmentKey.FindStringSubmatch(key)
		if base != nil && slices.ContainsFunc(copies, func(n mirror.Name) bool { return n.String() == base[1] }) {
			bases[base[2]] = append(bases[base[2]], base[3])
		} else if segment == nil || bases[segment[1]] == nil || segment[2] < slices.Min(bases[segment[1]]) {
			return fmt.Errorf("no copy in the mirror needs %s", key)
		}
	}
	return nil
}

// leakedObjects returns an error for what a finished restore or quorum recovery should have deleted.
func (r *run) leakedObjects(t *tenant) (err error) {
	checkpoints := &corev1.ConfigMapList{}
	readers := &corev1.PodList{}
	claims := &corev1.PersistentVolumeClaimList{}
	r.must(t.Client.List(r.ctx, checkpoints, client.MatchingLabels{"cozy-etcd.io/record": "restore", "cozy-etcd.io/namespace": t.Namespace}))
	r.must(t.Client.List(r.ctx, readers, client.InNamespace(t.Namespace), client.HasLabels{"cozy-etcd.io/volume-reader"}))
	downloadChecks := &corev1.PodList{}
	r.must(t.Client.List(r.ctx, downloadChecks, client.InNamespace(t.Namespace), client.HasLabels{"cozy-etcd.io/download-check"}))
	if len(downloadChecks.Items) > 0 {
		return fmt.Errorf("%s has %d Pods of download checks", t.Namespace, len(downloadChecks.Items))
	}
	r.must(t.Client.List(r.ctx, claims, client.InNamespace(t.Namespace)))
	if len(checkpoints.Items)+len(readers.Items) > 0 || len(claims.Items) != t.values["replicas"] {
		return fmt.Errorf("%s has %d checkpoints, %d volume readers and %d claims for %d members",
			t.Namespace, len(checkpoints.Items), len(readers.Items), len(claims.Items), t.values["replicas"])
	}
	if n := r.leakedWorkers(t); n > 0 {
		return fmt.Errorf("%s has %d old worker Jobs", t.Namespace, n)
	}
	return nil
}

// leakedBackups returns an error for more scheduled Backups than retention keeps.
func (r *run) leakedBackups(t *tenant, backups []backupsv1alpha1.Backup) error {
	var scheduled []string
	for _, b := range backups {
		isRun := strings.HasPrefix(b.Name, planName+"-") && !strings.HasSuffix(b.Name, "-base")
		if isRun && !backupsv1alpha1.IsImported(&b) && b.Status.Phase == backupsv1alpha1.BackupReady {
			scheduled = append(scheduled, b.Name)
		}
	}
	// The last Backup of each deleted control plane is kept too, and that of each failed restore.
	if limit := maxCount + t.deletions() + r.failedRestores(t); t.retaining && len(scheduled) > limit {
		return fmt.Errorf("%s has more than %d scheduled Backups: %v", t.Namespace, limit, scheduled)
	}
	return nil
}

func (r *run) failedRestores(t *tenant) int {
	jobs := &backupsv1alpha1.RestoreJobList{}
	r.must(t.Client.List(r.ctx, jobs, client.InNamespace(t.Namespace)))
	return len(slices.DeleteFunc(jobs.Items, func(j backupsv1alpha1.RestoreJob) bool {
		return j.Status.Phase != backupsv1alpha1.RestoreJobFailed
	}))
}

// deletions counts the control planes that were deleted or lost.
func (t *tenant) deletions() int {
	n := t.deletedChildren
	for _, c := range t.controlPlanes {
		for _, change := range c.cas {
			if len(change.result) == 0 {
				n++
			}
		}
	}
	return n
}

type usage struct{ goroutines, liveHeapBytes float64 }

func (r *run) usageOf(p program) (u usage, err error) {
	text, err := r.env.Metrics(r.ctx, p)
	for name, value := range map[string]*float64{"\ngo_goroutines ": &u.goroutines, "\ngo_gc_heap_live_bytes ": &u.liveHeapBytes} {
		_, rest, _ := strings.Cut(text, name)
		if _, scanErr := fmt.Sscan(rest, value); scanErr != nil {
			err = errors.Join(err, fmt.Errorf("metric %q of the %s: %w", name, p, scanErr))
		}
	}
	return u, err
}

// checkUsage compares a program with its state when the tenants first settled. The margins allow for work in progress.
func (r *run) checkUsage(p program) {
	r.await(nothingLeaks, func() error {
		now, err := r.usageOf(p)
		if err != nil {
			return err
		}
		first, found := r.baselines[p]
		if !found {
			r.baselines[p] = now
		} else if now.goroutines > first.goroutines+100 || now.liveHeapBytes > first.liveHeapBytes+64<<20 {
			return fmt.Errorf("the %s has grown from %+v to %+v", p, first, now)
		}
		return nil
	})
}

func TestStoredObjectsThatNoBackupNeedsAreLeaks(t *testing.T) {
	backup := backupsv1alpha1.Backup{}
	backup.Status.Artifact = &backupsv1alpha1.BackupArtifact{URI: "s3://bucket/a/1.db"}
	const early, late, base = "a/changelog/ab/01-04.x.seg", "a/changelog/ab/05-09.x.seg", "a/changelog/bases/c-d-ab-07.x.base"
	check := func(firstBase string, keys ...string) error {
		owner := &tenant{Tenant: &harness.Tenant{}, firstBases: map[string]string{"ab": firstBase}}
		return owner.leakedKeys(keys, []backupsv1alpha1.Backup{backup})
	}
	require.NoError(t, check("", "a/1.db", "a/1.db.json", base, early, late))
	require.NoError(t, check("02", base, late))
	require.ErrorContains(t, check("02", base, early, late), "no base needs the segment "+early)
	require.ErrorContains(t, check("", late), "has no base")
	require.ErrorContains(t, check("", "a/2.db.json"), "no Backup has the object")
	require.ErrorContains(t, check("", base, "a/changelog/bases/e-f-ab-08.x.base"), "2 base records for 1 Backups")
}
