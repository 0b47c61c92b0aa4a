package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// afterRestore is the revision of all writes to a restored etcd.
const afterRestore = 1_000_000

// prefixData is what an etcd has below a control plane's prefix.
type prefixData struct {
	// data is 0 if an API server has started on an empty prefix.
	data    int
	created int64
}

// fakeStandby stands for the controller, Kamaji and the etcds in the cluster that recovers. All act at once.
type fakeStandby struct {
	*fakeProduction
	mu       sync.Mutex
	uids     int
	fileKeys sync.Map
	// prefixes is by the etcd's namespace, and then by schema.
	prefixes map[string]map[string]prefixData
	// restored has the state that last replaced each etcd, and overwritten the etcds that lost data in the last run.
	restored    map[string]record
	overwritten []string
	// uncopied has a function for each Backup that waits for a writable mirror.
	uncopied []func()
	// beforeCreate, if set, sees each object that the command creates. It may call interrupt.
	beforeCreate func(client.Object)
	interrupt    context.CancelFunc
	// withoutEtcds means that nothing installs the etcds before a run.
	withoutEtcds bool
	// startsLate means that a run first finds only the HelmReleases, and the etcds appear while it waits.
	startsLate bool
	// rebuildPhase, if set, is the phase in which the RestoreJob of an application stays once it has created that.
	rebuildPhase backupsv1alpha1.RestoreJobPhase
}

// cachingIdentity decrypts each file's key once, because repeated runs read the same files.
type cachingIdentity struct {
	age.Identity
	fileKeys *sync.Map
}

func (i cachingIdentity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	encrypted := string(stanzas[0].Body)
	if key, found := i.fileKeys.Load(encrypted); found {
		return key.([]byte), nil
	}
	key, err := i.Identity.Unwrap(stanzas)
	if err == nil {
		i.fileKeys.Store(encrypted, key)
	}
	return key, err
}

var warmUp sync.Once

// withStandby runs a test on a fake clock.
func withStandby(t *testing.T, test func(*testing.T, *fakeStandby)) {
	// The shared encoders and decoders of change logs must belong to no bubble.
	warmUp.Do(func() {
		changelogtest.InBubble(t, func(*testing.T) {})
		l := newLogged(t)
		l.snapshot("base", true)
		l.write()
		l.plan(0, options{})
	})
	synctest.Test(t, func(t *testing.T) {
		test(t, &fakeStandby{
			fakeProduction: newFakeProduction(t),
			prefixes:       map[string]map[string]prefixData{},
			restored:       map[string]record{},
		})
	})
}

func (c *fakeStandby) newUID() types.UID {
	c.uids++
	return types.UID(fmt.Sprint("standby-", c.uids))
}

func (c *fakeStandby) add(o client.Object) {
	require.NoError(c.t, client.IgnoreAlreadyExists(c.WithWatch.Create(c.t.Context(), o)))
}

func (c *fakeStandby) drop(o client.Object) {
	require.NoError(c.t, client.IgnoreNotFound(c.Delete(c.t.Context(), o)))
}

func metaOf(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

// installEtcds installs the missing etcds empty, as Flux would from Git.
func (c *fakeStandby) installEtcds() {
	if c.withoutEtcds {
		return
	}
	for etcd := range c.records {
		if c.prefixes[etcd] == nil {
			c.add(&corev1.Namespace{Name: etcd, Labels: labelsOf(etcd)})
			c.prefixes[etcd] = map[string]prefixData{}
			c.installEtcd(etcd)
		}
	}
}

func (c *fakeStandby) installEtcd(etcd string) {
	if !c.startsLate {
		c.startEtcd(etcd)
		return
	}
	c.add(&fluxv2.HelmRelease{ObjectMeta: metaOf(etcd, "etcd")})
	// The command polls at whole seconds.
	start := time.AfterFunc(2500*time.Millisecond, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.startEtcd(etcd)
	})
	c.t.Cleanup(func() { start.Stop() })
}

func (c *fakeStandby) Create(ctx context.Context, o client.Object, opts ...client.CreateOption) error {
	if c.beforeCreate != nil {
		c.beforeCreate(o)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if c.isTerminating(ctx, o.GetNamespace()) {
		return apierrors.NewForbidden(schema.GroupResource{}, o.GetName(), errors.New("its namespace is terminating"))
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	o.SetUID(c.newUID())
	o.SetCreationTimestamp(metav1.Now())
	switch o := o.(type) {
	case *backupsv1alpha1.RestoreJob:
		if o.Spec.TargetApplicationRef != nil {
			c.runRebuild(o)
		} else {
			c.runRestore(o)
		}
	case *backupsv1alpha1.BackupJob:
		c.runBackup(o)
	case *unstructured.Unstructured:
		c.startControlPlane(o)
	}
	return c.WithWatch.Create(ctx, o, opts...)
}

func (c *fakeStandby) isTerminating(ctx context.Context, name string) bool {
	namespace := &corev1.Namespace{}
	err := c.Get(ctx, client.ObjectKey{Name: name}, namespace)
	return err == nil && !namespace.DeletionTimestamp.IsZero()
}

func (c *fakeStandby) cluster(etcd string) *unstructured.Unstructured {
	cluster, err := lineage.RunningCluster(c.t.Context(), c, etcd, c.etcdName)
	require.NoError(c.t, err)
	return cluster
}

func (c *fakeStandby) users(etcd string) []client.ObjectKey {
	finder := &kamaji.Finder{Reader: deps.Uncached{Reader: c}}
	_, users, err := finder.ControlPlanes(c.t.Context(), etcd, c.etcdName)
	require.NoError(c.t, err)
	var names []client.ObjectKey
	for i := range users {
		names = append(names, client.ObjectKeyFromObject(&users[i]))
	}
	return names
}

func (c *fakeStandby) runRestore(job *backupsv1alpha1.RestoreJob) {
	var asked struct {
		RecoveryRevision     int64
		ControlPlane         string
		IncludeControlPlanes any
	}
	require.NoError(c.t, json.Unmarshal(job.Spec.Options.Raw, &asked))
	etcd := job.Namespace
	backup := &backupsv1alpha1.Backup{}
	require.NoError(c.t, c.Get(c.t.Context(), nameIn(etcd, job.Spec.BackupRef.Name), backup))
	base := c.stored(etcd, func(r record) bool { return r.checksum() == backup.Status.Artifact.Checksum })
	source := base
	if asked.RecoveryRevision > 0 {
		require.GreaterOrEqual(c.t, asked.RecoveryRevision, base.revision, "a log is not replayed backwards")
	}
	if asked.RecoveryRevision > base.revision {
		source = c.stored(etcd, func(r record) bool {
			return r.backup == "" && r.lineage == base.lineage && r.revision == asked.RecoveryRevision
		})
	}
	job.Status.CompletedAt = &job.CreationTimestamp

	cluster := c.cluster(etcd)
	if namespace, name, isLive := strings.Cut(asked.ControlPlane, "/"); isLive {
		plane := nameIn(namespace, name)
		c.prefixes[etcd][schemaFor(plane)] = prefixData{data: source.planes[plane].data, created: afterRestore}
		scaler := kamaji.Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: job.UID, RestoredAll: true}
		stopped, err := scaler.Get(c.t.Context(), asked.ControlPlane)
		require.NoError(c.t, err)
		if stopped.Observed.ScaledDownByJob {
			require.NoError(c.t, scaler.ScaleUp(c.t.Context(), stopped))
		}
	} else if c.refusesRecreated(etcd, source, asked.IncludeControlPlanes) {
		job.Status.Phase = backupsv1alpha1.RestoreJobFailed
		job.Status.Message = "a recreated control plane is not included"
		return
	} else {
		c.replace(cluster, source)
	}

	history, err := json.Marshal(append(clusterspec.History(cluster), clusterspec.HistoryEntry{Job: job.Name}))
	require.NoError(c.t, err)
	cluster.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRestored: string(history)})
	cluster.SetResourceVersion("")
	c.drop(cluster)
	c.add(cluster)
}

// refusesRecreated is the controller's check of a Replace within one lineage.
func (c *fakeStandby) refusesRecreated(etcd string, source record, option any) bool {
	included, _ := option.([]any)
	for _, name := range c.users(etcd) {
		if _, hasData := source.planes[name]; hasData && !slices.Contains(included, any(name.String())) {
			return c.restored[etcd].lineage == source.lineage
		}
	}
	return false
}

func (c *fakeStandby) replace(cluster *unstructured.Unstructured, source record) {
	etcd := cluster.GetNamespace()
	if len(c.prefixes[etcd]) > 0 {
		c.overwritten = append(c.overwritten, etcd)
	}
	clear(c.prefixes[etcd])
	for _, name := range c.users(etcd) {
		c.prefixes[etcd][schemaFor(name)] = prefixData{created: afterRestore}
	}
	for _, name := range source.remnants {
		c.prefixes[etcd][schemaFor(name)] = prefixData{created: source.revision}
	}
	for name, plane := range source.planes {
		c.prefixes[etcd][schemaFor(name)] = prefixData{data: plane.data, created: source.revision}
	}
	c.restored[etcd] = source

	cluster.SetUID(c.newUID())
	cluster.SetCreationTimestamp(metav1.Now())
	require.NoError(c.t, unstructured.SetNestedMap(cluster.Object, map[string]any{}, "spec", "bootstrap", "restore"))
}

func (c *fakeStandby) runBackup(job *backupsv1alpha1.BackupJob) {
	etcd := job.Namespace
	job.Name = job.GenerateName + string(job.UID)
	job.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	clusterUID := string(c.cluster(etcd).GetUID())
	backup := &backupsv1alpha1.Backup{ObjectMeta: metaOf(etcd, job.Name)}
	backup.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataClusterUID: clusterUID}
	c.add(backup)

	protection := &protectionv1alpha1.EtcdProtection{ObjectMeta: metaOf(etcd, c.etcdName)}
	protection.Status.Protection = protectionv1alpha1.Protected
	protection.Status.Mirror = &protectionv1alpha1.Mirror{NewestCopy: &protectionv1alpha1.Backup{TakenAt: metav1.Now()}}
	c.add(protection)

	r, wasReplaced := c.restored[etcd]
	if !wasReplaced {
		r = c.newest(etcd)
		clusterUID = r.lineage
	}
	r.at = c.now()
	r.backup = job.Name
	r.revision = afterRestore
	r.planes = map[client.ObjectKey]fakePlane{}
	r.newUIDs = map[client.ObjectKey]string{}
	for _, name := range c.users(etcd) {
		r.planes[name] = c.holds(name)
		tcp := &kamajiv1alpha1.TenantControlPlane{}
		require.NoError(c.t, c.Get(c.t.Context(), name, tcp))
		r.newUIDs[name] = string(tcp.UID)
	}
	c.otherRecords[etcd] = append(c.otherRecords[etcd], r)
	c.uncopied = append(c.uncopied, func() { c.copyToMirror(etcd, r, clusterUID) })
}

// startControlPlane gives a TenantControlPlane a ready Pod, with new keys and an empty prefix unless it finds some.
func (c *fakeStandby) startControlPlane(tcp *unstructured.Unstructured) {
	name := client.ObjectKeyFromObject(tcp)
	etcd, _, _ := unstructured.NestedString(tcp.Object, "spec", "dataStore")
	storage := map[string]any{"dataStoreName": etcd, "setup": map[string]any{"schema": schemaFor(name)}}
	tcp.Object["status"] = map[string]any{"storage": storage}
	if _, found := c.prefixes[etcd][schemaFor(name)]; !found {
		c.prefixes[etcd][schemaFor(name)] = prefixData{created: afterRestore}
	}
	c.add(&corev1.Secret{ObjectMeta: metaOf(name.Namespace, name.Name+"-ca")})

	deployment := &appsv1.Deployment{ObjectMeta: metaOf(name.Namespace, name.Name)}
	deployment.UID = c.newUID()
	deployment.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(tcp, tcp.GroupVersionKind())}
	deployment.Spec.Selector = &metav1.LabelSelector{}
	c.add(deployment)
	pod := &corev1.Pod{ObjectMeta: metaOf(name.Namespace, name.Name)}
	pod.OwnerReferences = []metav1.OwnerReference{{UID: deployment.UID, Controller: new(true)}}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	c.add(pod)
}

// createFromGit creates a control plane without the command.
func (c *fakeStandby) createFromGit(etcd string, name client.ObjectKey) {
	c.t.Log("create from Git", name)
	tcp := kamaji.WholeControlPlane()
	tcp.SetNamespace(name.Namespace)
	tcp.SetName(name.Name)
	tcp.Object["spec"] = map[string]any{"dataStore": etcd}
	require.NoError(c.t, c.Create(c.t.Context(), tcp))
}

// etcdOf returns the namespace of a control plane's etcd, or "" if the control plane does not exist.
func (c *fakeStandby) etcdOf(name client.ObjectKey) string {
	tcp := &kamajiv1alpha1.TenantControlPlane{}
	require.NoError(c.t, client.IgnoreNotFound(c.Get(c.t.Context(), name, tcp)))
	return tcp.Spec.DataStore
}

// DeleteControlPlane deletes its data too. The API server writes a few keys again before it stops.
func (c *fakeStandby) deleteControlPlane(name client.ObjectKey) {
	c.t.Log("delete from the standby", name)
	if etcd := c.etcdOf(name); etcd != "" {
		c.prefixes[etcd][schemaFor(name)] = prefixData{created: afterRestore}
	}
	c.drop(&kamajiv1alpha1.TenantControlPlane{ObjectMeta: metaOf(name.Namespace, name.Name)})
	c.drop(&appsv1.Deployment{ObjectMeta: metaOf(name.Namespace, name.Name)})
	c.drop(&corev1.Pod{ObjectMeta: metaOf(name.Namespace, name.Name)})
	c.drop(&corev1.Secret{ObjectMeta: metaOf(name.Namespace, name.Name+"-ca")})
	c.drop(&corev1.Secret{ObjectMeta: metaOf(name.Namespace, name.Name+"-sa-certificate")})
}

// holds returns the keys and the data with which a control plane serves.
func (c *fakeStandby) holds(name client.ObjectKey) fakePlane {
	ca := &corev1.Secret{}
	require.NoError(c.t, client.IgnoreNotFound(c.Get(c.t.Context(), nameIn(name.Namespace, name.Name+"-ca"), ca)))
	return fakePlane{uid: string(ca.Data["key"]), data: c.prefixes[c.etcdOf(name)][schemaFor(name)].data}
}

// result is how a run has ended.
type result struct {
	code      int
	output    string
	manifests string
	advice    []planning.Advice
	omissions []planning.Omission
}

// runCommand parses a command line, and runs the real planner and steps. namespace is the value of -n.
func (c *fakeStandby) runCommand(namespace string, args []string) result {
	c.tick("recover", namespace, args)
	c.installEtcds()
	c.overwritten = nil
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	c.interrupt = cancel

	var r result
	out := &outcome{}
	cmd := withFlags(&command.Env{}, func(ctx context.Context, o *options) error {
		require.Empty(c.t, o.UsageProblem(namespace))
		s := c.standbySession(*o, namespace, out)
		s.Inventory.Mirror.Identities = []age.Identity{cachingIdentity{Identity: c.identity, fileKeys: &c.fileKeys}}
		s.Timeout = 3 * time.Second

		require.NoError(c.t, s.prepareFull(ctx))
		plans, err := s.Plan(ctx)
		etcds := execution.Start(plans)
		if err == nil {
			err = s.carryOut(ctx, etcds)
			reported := s.report(etcds)
			r.advice = reported.Advice
			r.omissions = reported.Omissions
		}
		r.code = command.ExitCode(err)
		r.output = fmt.Sprint(&out.stderr, err)
		r.manifests = out.stdout.String()
		return nil
	})
	cmd.SetArgs(args)
	require.NoError(c.t, cmd.ExecuteContext(ctx))

	c.finishRun()
	return r
}

func (c *fakeStandby) standbySession(o options, namespace string, out *outcome) *session {
	s := c.session(o, "", out)
	s.client = c
	s.Inventory.Namespace = namespace
	s.CountKeys = func(_ context.Context, etcd client.ObjectKey) (int64, error) {
		return int64(len(c.prefixes[etcd.Namespace])), nil
	}
	s.DataCreated = func(_ context.Context, etcd client.ObjectKey, schema string) (int64, error) {
		return c.prefixes[etcd.Namespace][schema].created, nil
	}
	s.PrimaryStore = func(context.Context, string, backupstrategy.S3Object) (changelog.Bucket, error) {
		return c.primary, nil
	}
	return s
}

func (c *fakeStandby) finishRun() {
	// A timer may write to the mirror too.
	c.mu.Lock()
	defer c.mu.Unlock()
	c.beforeCreate = nil
	if !c.mirrorIsReadOnly() {
		for _, upload := range c.uncopied {
			upload()
		}
		c.uncopied = nil
	}
}

func (f *fixture) patchMirror(patch string) {
	object := &mirrorv1alpha1.BackupMirror{ObjectMeta: metaOf("", "offsite")}
	require.NoError(f.t, f.Patch(f.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))))
}
