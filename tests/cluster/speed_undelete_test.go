package cluster

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	objects "github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	smallObjectCount = 150_000
	// smallObjectBytes is the size of a spec. With its key and metadata, an object has about 500 bytes.
	smallObjectBytes = 250
)

// undeleteBench is an etcd with a control plane that has the namespace shop.
type undeleteBench struct {
	pluginUser
	prod   controlPlane
	class  string
	rounds int
	plan   *backupsv1alpha1.Plan
	stored storedLog
}

func (r *speedRun) measureUndeletes(t *testing.T, c *cluster) {
	b := newUndeleteBench(t, c, r.rounds)
	neighbors := b.copierForNeighbors()
	own := b.prod.copierForItself()

	b.startLog("")
	small := b.measure("almost empty")
	r.report(t, small)
	report := func(line speedLine, reads int) {
		line.small = small.median()
		line.goal = line.small + time.Duration(reads)*line.read
		r.report(t, line)
	}

	if r.selects("log") {
		neighbors.fillTo(r.scaled(300), 1)
		b.stored.awaitWriter()
		report(b.measure(formatSize(neighbors.bytes)+" of neighbors in the log"), 3)
	}
	if r.selects("base") {
		b.removeLog()
		neighbors.fillTo(r.scaled(300), bulkTransaction)
		b.startLog("")
		report(b.measure(formatSize(neighbors.bytes)+" of neighbors in the base"), 3)
	}
	if r.selects("large") {
		b.removeLog()
		neighbors.fillTo(r.scaled(1500), bulkTransaction)
		b.startLog("")
		line := b.measure(formatSize(neighbors.bytes) + " of neighbors in the base")
		line.memoryGoal = 256 << 20
		report(line, 3)
	}
	require.Equal(t, neighbors.keys, b.countNeighborKeys())

	if r.selects("own") {
		b.removeLog()
		b.removeNeighbors()
		b.prod.prepareForCopies()
		own.fillTo(r.scaled(300), bulkTransaction)
		b.startLog("")
		report(b.measure(formatSize(own.bytes)+" in its own control plane"), 5)
	}
}

// measureBesideManyObjects compares an undelete with a live restore of the same control plane.
func (r *speedRun) measureBesideManyObjects(t *testing.T, c *cluster) {
	b := newUndeleteBench(t, c, r.rounds)
	count := smallObjectCount * r.percent / 100
	prefix := "/" + b.prod.schema() + reportPath
	b.putAll(count, func(number int) (key, value string) { return generateReport(prefix, number, smallObjectBytes) })
	b.prod.put("changed", "before")
	live := liveBench{controlPlane: b.prod, backup: b.startLog("")}
	subject := fmt.Sprintf("%d small objects (%s)", count, formatSize(b.snapshotSize(live.backup)))

	// The undeletes come first, because they would search the safety snapshots of the restores.
	undelete := b.measureConfigMap("Undelete of a ConfigMap beside " + subject)
	restore := speedLine{title: "Live restore of " + subject}
	downtime := speedLine{title: restore.title + ": downtime"}
	for range r.rounds {
		restore.rounds = append(restore.rounds, live.addRound(&downtime))
		logLastRound(t, restore, downtime)
	}
	undelete.goal = restore.median() / 2
	r.report(t, restore, downtime, undelete)
	require.Equal(t, count, b.countKeys(prefix))
}

func newUndeleteBench(t *testing.T, c *cluster, rounds int) *undeleteBench {
	c.needKamaji(t)
	class := c.newClass(t, backupsv1alpha1.VerificationVerified, "")
	// A volume may be a tmpfs, which counts against the memory limit.
	tn := c.installLight(t, chartValues{"replicas": 1, "size": "8Gi", "resources": chartValues{"memory": "10Gi"}})
	prod := tn.startNamedControlPlane("prod")
	prod.set("shop", "settings", "before the deletion")
	return &undeleteBench{pluginUser: tn.newPlugin(), prod: prod, class: class.Name, rounds: rounds}
}

// prepareForCopies creates the CRD and the namespaces of a copier's objects.
func (p controlPlane) prepareForCopies() {
	crd, err := os.ReadFile("testdata/crd.yaml")
	require.NoError(p.t, err)
	p.do("a CRD and namespaces", func(ctx context.Context, clients kubernetes.Interface) error {
		core := clients.CoreV1()
		request := core.RESTClient().Post().AbsPath("/apis/apiextensions.k8s.io/v1/customresourcedefinitions")
		result := request.SetHeader("Content-Type", "application/yaml").Body(crd).Do(ctx)
		errs := []error{client.IgnoreAlreadyExists(result.Error())}
		for i := range filledNamespaces {
			namespace := &corev1.Namespace{Name: filledNamespace(i)}
			errs = append(errs, created(core.Namespaces().Create(ctx, namespace, metav1.CreateOptions{})))
		}
		return errors.Join(errs...)
	})
}

// startLog enables the change log, and waits until its first base is verified. oldBase belongs to an earlier log, or is
// empty.
func (b *undeleteBench) startLog(oldBase string) (base string) {
	// A base waits for the next flush, so the interval is short until then. The undeletes get the default.
	b.plan = stage.Plan(b.t, b, b.key(release), "Etcd", b.class, loggedPlan...)
	base = b.awaitBaseOtherThan(oldBase)
	b.stored = b.openLog(base)
	b.patch(b.plan, `{"metadata":{"annotations":{"cozy-etcd.io/changeLog.flushInterval":null}}}`)
	b.awaitIdle()
	return base
}

// removeLog deletes the log and its base, so that neither an audit nor the next line's undelete reads them.
func (b *undeleteBench) removeLog() {
	require.NoError(b.t, b.Delete(b.t.Context(), b.plan))
	b.removeAll(&backupsv1alpha1.BackupJob{}, &backupsv1alpha1.BackupJobList{})
	b.removeBackups()
}

// timeUndelete calls remove until the object is gone, and brings the object back. It is in the namespace shop, or is
// that namespace.
func (b *undeleteBench) timeUndelete(
	title string, remove func(context.Context, corev1client.CoreV1Interface) error, object ...string,
) timing {
	shop := b.prod.contents("shop")
	b.prod.call(object[0]+" to be removed", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		err := remove(ctx, core)
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	round := b.timed(title, func() {
		output, err := b.run(append([]string{"undelete", "--control-plane=" + b.prod.name, "--yes"}, object...)...)
		require.NoError(b.t, err, output)
	})
	require.Equal(b.t, shop, b.prod.contents("shop"))
	b.awaitNoWorker()
	return round
}

func deleteShop(ctx context.Context, core corev1client.CoreV1Interface) error {
	return core.Namespaces().Delete(ctx, "shop", metav1.DeleteOptions{})
}

func deleteShopSettings(ctx context.Context, core corev1client.CoreV1Interface) error {
	return core.ConfigMaps("shop").Delete(ctx, "settings", metav1.DeleteOptions{})
}

func (b *undeleteBench) measureConfigMap(title string) speedLine {
	line := speedLine{title: title}
	for range b.rounds {
		round := b.timeUndelete(title, deleteShopSettings, "configmap/settings", "--object-namespace=shop")
		line.rounds = append(line.rounds, round)
		logLastRound(b.t, line)
	}
	return line
}

func (b *undeleteBench) measure(data string) (line speedLine) {
	var reads []time.Duration
	var baseBytes, logBytes int64
	for range b.rounds {
		line.rounds = append(line.rounds, b.timeUndelete("Undelete, "+data, deleteShop, "namespace/shop"))

		started := time.Now()
		baseBytes = b.stored.readBase()
		logBytes = b.stored.readSegments()
		reads = append(reads, time.Since(started))
	}

	backups := &backupsv1alpha1.BackupList{}
	require.NoError(b.t, b.List(b.t.Context(), backups, client.InNamespace(b.namespace)))
	require.Equal(b.t, 1, len(backups.Items), "with another base, the undeletes may have read other data")
	line.title = fmt.Sprintf("Undelete, %s (stored: base %s, log %s)",
		data, formatSize(baseBytes), formatSize(logBytes))
	line.read = medianDuration(reads)
	return line
}

// storedLog reads a base and its log without the product's readers, whose speed is compared with it.
type storedLog struct {
	t                      *testing.T
	bucket                 *s3.Store
	baseKey, segmentPrefix string
}

func (tn *tenant) openLog(baseName string) storedLog {
	base := &backupsv1alpha1.Backup{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(baseName), base))
	var log struct{ LogID string }
	require.NoError(tn.t, json.Unmarshal([]byte(base.Annotations[backupsv1alpha1.AnnotationChangeLog]), &log))
	object, err := backupstrategy.RestoreSource(base)
	require.NoError(tn.t, err)
	tn.t.Logf("%s log %s has the base %s", time.Now().Format(time.TimeOnly), log.LogID, object.Key)
	config := s3.Config{
		Endpoint: object.Endpoint, Bucket: object.Bucket, Region: object.Region, ForcePathStyle: object.ForcePathStyle,
	}
	return storedLog{
		t:             tn.t,
		bucket:        openStore(config, tn.credentials()),
		baseKey:       object.Key,
		segmentPrefix: path.Join(path.Dir(object.Key), "changelog", log.LogID) + "/",
	}
}

func (l storedLog) segments() (all []objects.Listed) {
	for segment, err := range l.bucket.List(l.t.Context(), l.segmentPrefix) {
		require.NoError(l.t, err)
		all = append(all, segment)
	}
	return all
}

// awaitWriter waits until the writer has caught up. While it is behind, it stores one segment after another.
func (l storedLog) awaitWriter() {
	eventually(l.t, "the log to stop growing", func(context.Context) error {
		before := len(l.segments())
		time.Sleep(quietPeriod)
		return unless(len(l.segments()) == before, "it has new segments")
	})
}

func (l storedLog) readBase() (storedBytes int64) {
	body, err := l.bucket.Get(l.t.Context(), l.baseKey, objects.Range{})
	require.NoError(l.t, err)
	storedBytes, err = io.CopyBuffer(sha256.New(), body, make([]byte, 1<<20))
	require.NoError(l.t, errors.Join(err, body.Close()))
	return storedBytes
}

func (l storedLog) readSegments() (storedBytes int64) {
	records, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	require.NoError(l.t, err)
	defer records.Close()
	for _, segment := range l.segments() {
		body, err := l.bucket.Get(l.t.Context(), segment.Key, objects.Range{})
		require.NoError(l.t, err)
		frames := bufio.NewReader(body)
		_, err = frames.ReadString('\n') // the header
		require.NoError(l.t, err)
		require.NoError(l.t, records.Reset(frames))
		_, err = io.Copy(sha256.New(), records)
		require.NoError(l.t, errors.Join(err, body.Close()))
		storedBytes += segment.Size
	}
	return storedBytes
}
