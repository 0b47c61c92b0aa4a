package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

const (
	reportPath  = "/example.com/reports/"
	reportCount = 240_000
	reportBytes = 3600
	// reportOwners is the number of control planes that share the reports. Only the first one has an API server.
	reportOwners = 6
	// smallControlPlane is one more control plane, with 10 MB of reports. It has an API server only in TestSpeed.
	smallControlPlane = "small"
	smallReportCount  = 2700
	// reportSampleStep selects the reports whose values are checked. It is a prime, so each owner has some of them.
	reportSampleStep = 4999

	// entriesPerRaftSnapshot is a little above the chart's snapshotCount.
	entriesPerRaftSnapshot = 10_100

	// keptEtcdRecord names and labels the ConfigMap from which a later run learns about a kept etcd.
	keptEtcdRecord = "default-size"
)

// defaultEtcd has the chart's defaults, seven control planes, and 1 GB of custom resources of the kind Report.
type defaultEtcd struct {
	*tenant
	plane         controlPlane
	class, schema string
	// reports does not count those of the small control plane.
	reports int
	// base is the Backup that all restores use. It has the entries "changed" and "deleted".
	base string
	// moment is a time in the change log of the base, at which the entry "logged" has the value "before".
	moment string
	// emptyBackup has had a test restore, so no other Backup is due for one.
	emptyBackup string
}

// provideDefaultEtcd returns the etcd that an earlier run has kept, or builds one.
func (c *cluster) provideDefaultEtcd(t *testing.T) defaultEtcd {
	// Without a sample, no verification of a safety snapshot runs beside the next operation.
	class := c.newClass(t, backupsv1alpha1.VerificationRestorable, "")
	class.Spec.Strategies[0].Parameters[verificationpolicy.ParameterSample] = "0"
	require.NoError(t, c.Update(t.Context(), class))
	d := defaultEtcd{class: class.Name, reports: reportCount * positiveSetting(t, "PERCENT", "100") / 100}

	kept := &corev1.ConfigMapList{}
	require.NoError(t, c.List(t.Context(), kept, client.MatchingLabels{suiteLabel: d.recordLabel()}))
	if len(kept.Items) > 0 {
		d.load(t, c, kept.Items[0])
	} else {
		withLongPatience(func() { d.build(t, c) })
		d.save()
	}
	d.reusable = true
	return d
}

func (d *defaultEtcd) keptBackups() []string { return []string{d.base, d.emptyBackup} }

// recordLabel keeps a run from reusing an etcd with other data.
func (d *defaultEtcd) recordLabel() string {
	return fmt.Sprintf("%s-%d", keptEtcdRecord, d.reports)
}

func (d *defaultEtcd) save() {
	record := &corev1.ConfigMap{ObjectMeta: d.meta(keptEtcdRecord)}
	record.Labels = map[string]string{suiteLabel: d.recordLabel()}
	record.Data = map[string]string{"base": d.base, "moment": d.moment, "emptyBackup": d.emptyBackup}
	require.NoError(d.t, d.Create(d.t.Context(), record))
}

func (d *defaultEtcd) load(t *testing.T, c *cluster, record corev1.ConfigMap) {
	d.tenant = &tenant{cluster: c, t: t, namespace: record.Namespace}
	t.Cleanup(d.remove)
	d.logStep("reusing namespace %s", d.namespace)
	d.plane = controlPlane{d.tenant, controlPlaneName}
	d.schema = d.plane.schema()
	d.base = record.Data["base"]
	d.moment = record.Data["moment"]
	d.emptyBackup = record.Data["emptyBackup"]
}

// build fills and backs up one large member, which is faster than three small ones, and then applies the defaults.
func (d *defaultEtcd) build(t *testing.T, c *cluster) {
	started := time.Now()
	d.tenant = c.installLight(t, chartValues{
		"storageClass": setting("DISK_CLASS", ""),
		"replicas":     1,
		"resources":    chartValues{"cpu": "2000m", "memory": "4Gi"},
		"changes":      opsv1alpha1.ChangesOff,
	})
	d.plane = d.startControlPlaneWithProbes(controlPlaneName, exampleProbes)
	empty := d.backUpWithClass(d.class, nil)
	d.mustSucceed(empty)
	d.emptyBackup = empty.name
	d.schema = d.plane.schema()

	d.plane.put("changed", "before")
	d.logStep("adding the neighbors")
	d.addNeighbors()
	d.logStep("writing %d objects", d.allReports())
	d.writeReports()
	d.logStep("waiting for the control plane")
	d.plane.set(metav1.NamespaceDefault, "deleted", "before")
	prefixed{d.tenant}.put("changed", "before")

	d.logStep("starting the change log")
	d.planWithChangeLogIn(d.class)
	d.mustSucceed(d.awaitJobOfPlan())
	d.plane.put("logged", "before")
	d.moment = quietMoment()
	d.plane.put("logged", "after")

	d.logStep("scaling out")
	delete(d.values, "resources")
	delete(d.values, "replicas")
	d.upgrade("changes", opsv1alpha1.ChangesOff)
	d.base = d.awaitBaseOtherThan("")
	// A running log would take another base after each restore.
	d.patch(&backupsv1alpha1.Plan{ObjectMeta: d.meta("logged")},
		`{"metadata":{"annotations":{"cozy-etcd.io/changeLog.enabled":"false"}}}`)
	d.awaitHealthy()

	d.logStep("lowering the resources of the first member")
	d.mustSucceed(d.request(opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.VerticalScaling}))
	d.upgrade("changes", opsv1alpha1.ChangesAutomatic)
	for _, pod := range d.members() {
		d.logStep("member %s has a memory limit of %s, and a database of %s",
			pod.Name, pod.Spec.Containers[0].Resources.Limits.Memory(), formatMemory(d.status(pod.Name).DbSize))
	}
	d.logStep("RESULT the etcd was built in %s", formatSeconds(time.Since(started)))
}

// addNeighbors creates control planes that are scaled to zero. Each gets a copy of the first one's objects, as if its
// API server had run.
func (d *defaultEtcd) addNeighbors() {
	d.plane.awaitAPIServers(1)
	own := "/" + d.schema
	var objects []*mvccpb.KeyValue
	d.onPodAddress(func(ctx context.Context, etcd *clientv3.Client) error {
		got, err := etcd.Get(ctx, own+"/", clientv3.WithPrefix())
		if err == nil {
			objects = slices.DeleteFunc(got.Kvs, func(object *mvccpb.KeyValue) bool { return object.Lease != 0 })
		}
		return err
	})

	for owner := 1; owner <= reportOwners; owner++ {
		prefix := d.prefixOf(owner)
		name := strings.TrimPrefix(prefix, "/")
		object := d.newControlPlane(name, exampleProbes)
		require.NoError(d.t, unstructured.SetNestedField(object.Object, name, "spec", "dataStoreSchema"))
		require.NoError(d.t, unstructured.SetNestedField(object.Object, int64(0), "spec", "controlPlane", "deployment", "replicas"))
		require.Equal(d.t, name, d.createControlPlane(object).schema())
		d.putAll(len(objects), func(i int) (key, value string) {
			return prefix + strings.TrimPrefix(string(objects[i].Key), own), string(objects[i].Value)
		})
	}
}

func (tn *tenant) logStep(format string, args ...any) {
	tn.t.Helper()
	tn.t.Log(time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (tn *tenant) awaitJobOfPlan() (found job) {
	eventually(tn.t, "a BackupJob of the Plan", func(ctx context.Context) error {
		jobs := &backupsv1alpha1.BackupJobList{}
		err := tn.List(ctx, jobs, client.InNamespace(tn.namespace))
		for _, j := range jobs.Items {
			if j.Spec.PlanRef != nil {
				found = tn.backupJob(j.Name)
			}
		}
		return errors.Join(err, unless(found.name != "", "there is none"))
	})
	return found
}

// allReports includes those of the small control plane, which have the highest numbers.
func (d *defaultEtcd) allReports() int { return d.reports + smallReportCount }

// ownerOf returns reportOwners for a report of the small control plane.
func (d *defaultEtcd) ownerOf(number int) int {
	if number >= d.reports {
		return reportOwners
	}
	return number % reportOwners
}

func (d *defaultEtcd) prefixOf(owner int) string {
	switch owner {
	case 0:
		return "/" + d.schema
	case reportOwners:
		return "/" + smallControlPlane
	}
	return fmt.Sprint(neighborPrefix, owner)
}

func (d *defaultEtcd) reportPrefix(owner int) string { return d.prefixOf(owner) + reportPath }

func (d *defaultEtcd) report(number int) (key, value string) {
	return generateReport(d.reportPrefix(d.ownerOf(number)), number, reportBytes)
}

// generateReport always returns the same key and value for the same arguments.
func generateReport(prefix string, number, specBytes int) (key, value string) {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(number))
	noise := make([]byte, specBytes/2)
	_, _ = rand.NewChaCha8(seed).Read(noise)

	namespace := filledNamespace(number / reportOwners)
	name := fmt.Sprint("report-", number)
	value = fmt.Sprintf(`{"apiVersion":"example.com/v1","kind":"Report",`+
		`"metadata":{"name":%q,"namespace":%q,"uid":"00000000-0000-4000-8000-%012d"},"spec":"%x"}`,
		name, namespace, number, noise)
	return prefix + namespace + "/" + name, value
}

// putAll uses a random order, so that a read in the order of the keys jumps through the database file.
func (tn *tenant) putAll(count int, entry func(number int) (key, value string)) {
	order := rand.New(rand.NewChaCha8([32]byte{})).Perm(count)
	transactions := slices.Collect(slices.Chunk(order, bulkTransaction))
	tn.commitAll(len(transactions), keysInFlight/bulkTransaction, func(i int) (puts []clientv3.Op) {
		for _, number := range transactions[i] {
			puts = append(puts, clientv3.OpPut(entry(number)))
		}
		return puts
	})
}

func (d *defaultEtcd) writeReports() {
	d.putAll(d.allReports(), d.report)

	// A member that starts holds all raft entries since the last snapshot in memory. Those must be small ones.
	d.commitAll(entriesPerRaftSnapshot, keysInFlight, func(int) []clientv3.Op {
		return []clientv3.Op{clientv3.OpPut("padding", "")}
	})
}

// commitAll commits transactions side by side. They must be safe to repeat.
func (tn *tenant) commitAll(count, inFlight int, transaction func(int) []clientv3.Op) {
	tn.onPodAddress(func(ctx context.Context, etcd *clientv3.Client) error {
		writes, ctx := errgroup.WithContext(ctx)
		writes.SetLimit(inFlight)
		for i := 0; i < count && ctx.Err() == nil; i++ {
			writes.Go(func() error { return commitWithRetries(ctx, etcd, transaction(i)) })
		}
		return writes.Wait()
	})
}

func commitWithRetries(ctx context.Context, etcd *clientv3.Client, transaction []clientv3.Op) error {
	anyError := func(error) bool { return true }
	return retry.OnError(retry.DefaultRetry, anyError, func() error {
		_, err := etcd.Txn(ctx).Then(transaction...).Commit()
		return err
	})
}

// checkReports counts the reports on each member, and compares a sample. To read them all would disturb the members.
func (d *defaultEtcd) checkReports() {
	for _, pod := range d.members() {
		eventually(d.t, "the objects of member "+pod.Name, func(ctx context.Context) error {
			return d.onMember(ctx, pod.Name, func(etcd *clientv3.Client) error {
				return d.checkReportsOf(ctx, etcd, pod.Name)
			})
		})
	}
}

// checkReportsOf returns the error of a read, and fails the test if the data is wrong.
func (d *defaultEtcd) checkReportsOf(ctx context.Context, etcd *clientv3.Client, member string) error {
	for owner := range reportOwners {
		prefix := d.reportPrefix(owner)
		got, err := etcd.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		require.EqualValues(d.t, d.reports/reportOwners, got.Count, "keys below %s on member %s", prefix, member)
	}
	for number := 0; number < d.allReports(); number += reportSampleStep {
		key, value := d.report(number)
		got, err := etcd.Get(ctx, key)
		if err != nil {
			return err
		}
		require.Len(d.t, got.Kvs, 1, "%s on member %s", key, member)
		require.Equal(d.t, value, string(got.Kvs[0].Value), "%s on member %s", key, member)
	}
	return nil
}
