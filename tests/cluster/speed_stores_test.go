package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

const (
	// unownedPrefix is the prefix that a restore writes although no TenantControlPlane has it.
	unownedPrefix = "/registry"

	storedBytesGoal = 0.3
)

var (
	largeStoreLines = []string{"store-1gb-backup", "store-1gb-live", "store-1gb-replace"}
	storeLines      = append([]string{"store-10mb-backup", "store-downloads"}, largeStoreLines...)
)

// storeBench compares a private store with the operator's way, on one member without an API server.
type storeBench struct {
	*tenant
	run               *speedRun
	private, operator *storeWay
}

// storeWay is a way to store Backups.
type storeWay struct {
	name, class string
	encrypted   bool
	// countedClass stores through the counter.
	countedClass string
	counter      *downloadCounter
	// backup is the newest verified Backup of the present data. It is empty if there is none.
	backup string
}

func (r *speedRun) compareStores(t *testing.T, c *cluster) {
	b := r.newStoreBench(t, c)
	line := func(name string, measure func(*testing.T)) {
		if r.selects(name) {
			t.Run(name, measure)
		}
	}

	// The etcd's own release is among the originals.
	data := b.copierOfCluster(unownedPrefix)
	data.gzipsReleases = true
	size := b.fill(data, r.scaled(10))
	line("store-10mb-backup", func(t *testing.T) { b.compareBackups(t, size, 0.3) })
	line("store-downloads", func(t *testing.T) { b.compareDownloads(t, size) })
	if !slices.ContainsFunc(largeStoreLines, r.selects) {
		return
	}

	data.gzipsReleases = false
	size = b.fill(data, r.scaled(1000))
	line("store-1gb-backup", func(t *testing.T) { b.compareBackups(t, size, 0.7) })
	line("store-1gb-live", func(t *testing.T) { b.compareRestores(t, size, "Live", data.keys) })
	line("store-1gb-replace", func(t *testing.T) { b.compareRestores(t, size, "Replace", data.keys) })
}

func (r *speedRun) newStoreBench(t *testing.T, c *cluster) *storeBench {
	if setting("PRIVATE_CLASS", "") == "" || setting("OPERATOR_CLASS", "") == "" {
		t.Skip("needs PRIVATE_CLASS and OPERATOR_CLASS")
	}
	// The classes must outlive the tenant's Backups.
	b := &storeBench{
		run:      r,
		private:  r.newStoreWay(t, c, "private", setting("PRIVATE_CLASS", "")),
		operator: r.newStoreWay(t, c, "operator", setting("OPERATOR_CLASS", "")),
	}
	b.private.encrypted = true

	b.tenant = c.installLight(t, chartValues{
		"storageClass": setting("DISK_CLASS", ""),
		"replicas":     1,
		"resources":    chartValues{"cpu": "2000m", "memory": "6Gi"},
		"dataStore":    chartValues{"enabled": false},
	})
	b.patch(&corev1.Namespace{Name: b.namespace},
		fmt.Sprintf(`{"metadata":{"annotations":{%q:"true"}}}`, backupsv1alpha1.AnnotationAllowUnprotected))
	return b
}

// newStoreWay copies a class, so that both ways read each Backup once, and do no test restore.
func (r *speedRun) newStoreWay(t *testing.T, c *cluster, name, className string) *storeWay {
	original := &backupsv1alpha1.BackupClass{}
	require.NoError(t, c.Get(t.Context(), client.ObjectKey{Name: className}, original))
	entry, err := backupstrategy.Resolve(original, application)
	require.NoError(t, err)
	endpoint := entry.Parameters["endpoint"]
	require.NotEmpty(t, endpoint, "BackupClass %s must have the parameter endpoint", className)
	entry.Parameters[verificationpolicy.ParameterLevel] = backupsv1alpha1.VerificationVerified

	way := &storeWay{name: name, class: c.createClass(t, entry).Name}
	if r.selects("store-downloads") && setting("LOCAL_ADDRESS", "") != "" {
		way.counter = startDownloadCounter(t, endpoint)
		entry.Parameters["endpoint"] = way.counter.endpoint
		way.countedClass = c.createClass(t, entry).Name
	}
	return way
}

// fill returns the size of the database. It discards the Backups of the earlier data.
func (b *storeBench) fill(data *copier, databaseBytes int64) string {
	b.private.backup, b.operator.backup = "", ""
	b.freeDiskSpace()
	prefixed{b.tenant}.put("changed", "before")
	prefixed{b.tenant}.put("added", "") // A line that has failed may have left it.
	data.fillDatabaseTo(databaseBytes)
	size := formatSize(b.databaseSize())
	b.logStep("RESULT the database has %s, with %d copies of %d objects in %s. Helm's Secrets are %d%% of that",
		size, data.keys, len(data.originals), formatSize(data.bytes), 100*data.releaseBytes/data.bytes)
	return size
}

// alternate gives both ways their turns. Each leaves only the newest Backups, and no worker.
func (b *storeBench) alternate(t *testing.T, measure func(*tenant, *storeWay)) {
	var turns []turn
	for _, way := range []*storeWay{b.private, b.operator} {
		turns = append(turns, turn{name: way.name, rounds: b.run.rounds, run: func(t *testing.T) {
			tn := b.inTurn(t)
			measure(tn, way)
			tn.freeDiskSpace(b.private.backup, b.operator.backup)
			tn.awaitNoWorker()
		}})
	}
	takeTurns(t, turns...)
}

// newLines returns a line for each way.
func (b *storeBench) newLines(title string) map[*storeWay]*speedLine {
	return map[*storeWay]*speedLine{
		b.private:  {title: title + ", private store"},
		b.operator: {title: title + ", the operator's way"},
	}
}

func (b *storeBench) report(t *testing.T, title string, lines map[*storeWay]*speedLine, goal float64) {
	b.run.report(t, *lines[b.private], *lines[b.operator])
	b.run.reportRatio(t, title, *lines[b.private], *lines[b.operator], goal)
}

func (b *storeBench) compareBackups(t *testing.T, size string, goal float64) {
	title := "A verified backup of " + size
	lines := b.newLines(title)
	stored := map[*storeWay][]int64{}
	b.alternate(t, func(tn *tenant, way *storeWay) {
		line := lines[way]
		round := tn.timed(line.title, func() { way.backup = tn.backUpAndVerify(way.class) })
		round.phases = nil // They describe RestoreJobs.
		line.rounds = append(line.rounds, round)
		logLastRound(tn.t, *line)

		bytes := tn.storedBytes(way)
		stored[way] = append(stored[way], bytes)
		tn.t.Logf("RESULT %s: %s are stored", line.title, formatSize(bytes))
	})
	b.report(t, title, lines, goal)
	b.run.reportBytes(t, "Bytes stored for "+size, stored[b.private], stored[b.operator], storedBytesGoal)
}

// backUpAndVerify returns as soon as the controller has read the whole Backup.
func (tn *tenant) backUpAndVerify(class string) (name string) {
	ctx := tn.t.Context()
	started := time.Now()
	j := tn.backUpWithClass(class, nil)
	var status progress
	poll.Until(tn.t, func() (err error) {
		status, err = j.progress(ctx)
		return errors.Join(err, unless(status.ended, "%s is at %s", j.name, status))
	}, patience, sampleInterval)
	require.True(tn.t, status.succeeded, "%s failed: %s", j.name, status)
	tn.logStep("%s has succeeded after %s", j.name, formatSeconds(time.Since(started)))

	poll.Until(tn.t, func() error {
		backup := &backupsv1alpha1.Backup{}
		err := tn.Get(ctx, tn.key(j.name), backup)
		conditions := backup.Status.Conditions
		verified := meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionVerified)
		return errors.Join(err, unless(verified, "Backup %s is not verified: %v", j.name, conditions))
	}, patience, sampleInterval)
	return j.name
}

// storedBytes asks the store for the size of the way's Backup, with its manifest and its recovery document.
func (tn *tenant) storedBytes(way *storeWay) (sum int64) {
	ctx := tn.t.Context()
	backup := &backupsv1alpha1.Backup{}
	require.NoError(tn.t, tn.Get(ctx, tn.key(way.backup), backup))
	object, err := backupstrategy.RestoreSource(backup)
	require.NoError(tn.t, err)
	require.Equal(tn.t, way.encrypted, object.Encrypted(), "only PRIVATE_CLASS must have a private store: %s", object.URI())

	key := tn.key(object.CredentialsSecretName)
	if way.encrypted {
		key.Namespace = tn.controller().Namespace
	}
	credentials := &corev1.Secret{}
	require.NoError(tn.t, tn.Get(ctx, key, credentials))
	config := s3.Config{
		Endpoint: object.Endpoint, Bucket: object.Bucket, Region: object.Region, ForcePathStyle: object.ForcePathStyle,
	}
	for listed, err := range openStore(config, credentials).List(ctx, object.Key) {
		require.NoError(tn.t, err)
		sum += listed.Size
	}
	require.Positive(tn.t, sum, "the store does not list %s", object.URI())
	return sum
}

// compareDownloads has turns of its own, because the counter would slow down those that are timed.
func (b *storeBench) compareDownloads(t *testing.T, size string) {
	if b.private.counter == nil {
		t.Skip("needs LOCAL_ADDRESS")
	}
	verified, restored := map[*storeWay][]int64{}, map[*storeWay][]int64{}
	b.alternate(t, func(tn *tenant, way *storeWay) {
		way.counter.bytes.Store(0)
		backup := tn.backUpAndVerify(way.countedClass)
		toVerify := way.counter.bytes.Swap(0)

		// The verification of a safety snapshot would be counted only in part.
		tn.changeData()
		tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Live", "safetySnapshot": false}))
		toRestore := way.counter.bytes.Load()
		tn.checkData(prefixed{tn}, true)

		verified[way] = append(verified[way], toVerify)
		restored[way] = append(restored[way], toRestore)
		tn.t.Logf("RESULT Downloads of %s, %s: %s to verify, %s to restore",
			size, way.name, formatSize(toVerify), formatSize(toRestore))
	})
	b.run.reportBytes(t, "Bytes downloaded to verify "+size, verified[b.private], verified[b.operator], storedBytesGoal)
	b.run.reportBytes(t, "Bytes downloaded to restore "+size, restored[b.private], restored[b.operator], storedBytesGoal)
}

func (b *storeBench) compareRestores(t *testing.T, size, method string, keys int) {
	// Both Backups must precede the first change.
	for _, way := range []*storeWay{b.private, b.operator} {
		if way.backup == "" {
			t.Run(way.name+"-backup", func(t *testing.T) { way.backup = b.inTurn(t).backUpAndVerify(way.class) })
		}
	}

	title := fmt.Sprintf("A restore of %s with the method %s", size, method)
	lines := b.newLines(title)
	b.alternate(t, func(tn *tenant, way *storeWay) {
		require.NotEmpty(tn.t, way.backup, "its backup has failed")
		tn.awaitHealthy()
		tn.awaitNoWorker()
		tn.changeData()
		tn.etcd("the deletion of some objects", func(ctx context.Context, etcd *clientv3.Client) error {
			_, err := etcd.Delete(ctx, unownedPrefix+"/configmaps/"+filledNamespace(0)+"/", clientv3.WithPrefix())
			return err
		})

		line := lines[way]
		var restore job
		line.rounds = append(line.rounds, tn.timed(line.title, func() {
			restore = tn.restore(way.backup, map[string]any{"method": method})
			tn.mustSucceed(restore)
			tn.awaitHealthy()
		}))
		logLastRound(tn.t, *line)

		tn.checkData(prefixed{tn}, true)
		require.Equal(tn.t, keys, tn.countKeys(unownedPrefix+"/"))
		tn.awaitCleanup(restore)
	})
	b.report(t, title, lines, 1)
}
