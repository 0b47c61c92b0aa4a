package recovery

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// fakePlane is a control plane. All its data are one number, which each write raises.
type fakePlane struct {
	// uid is also the content of its keys.
	uid  string
	data int
	// moved means that it uses another etcd now, and that no snapshot shows that yet.
	moved bool
	// halfRestored means that it is stopped until a restore gives it its data.
	halfRestored bool
}

// record is a state of an etcd that a store has: a snapshot if backup is set, and otherwise a revision in a log.
type record struct {
	at       time.Time
	backup   string
	lineage  string
	revision int64
	planes   map[client.ObjectKey]fakePlane
	// remnants are the deleted control planes whose API server has written a few keys again.
	remnants []client.ObjectKey
	// newUIDs has the UIDs of the control planes that a recovery has created again, with their previous keys.
	newUIDs map[client.ObjectKey]string
}

func (r record) checksum() string {
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte("snapshot of "+r.backup)))
}

// listing returns the control planes as a Backup records them.
func (r record) listing(etcd string) listing {
	listed := listing{}
	for _, name := range sortedNames(r.planes) {
		listed = append(listed, backupstrategy.ManifestControlPlane{
			Namespace:       name.Namespace,
			Name:            name.Name,
			UID:             cmp.Or(r.newUIDs[name], r.planes[name].uid),
			DataStore:       etcd,
			DataStoreSchema: backupstrategy.Schema(schemaFor(name)),
			HalfRestored:    r.planes[name].halfRestored,
		})
	}
	return listed
}

// fakeEtcd is an etcd in production.
type fakeEtcd struct {
	record
	// log is nil without a change log.
	log      *changelogtest.Log
	lastBase mirror.Name
}

// fakeProduction stands for a platform and its controller. It writes real copies and change logs to the mirror.
// Namespace X-dev is the child of X. Each event takes an hour.
type fakeProduction struct {
	*fixture
	hour int
	// delay is the time since the event of this hour.
	delay time.Duration
	// etcds and records are by namespace. The records outlive their etcd.
	etcds   map[string]*fakeEtcd
	records map[string][]record
	// otherRecords can be restored, but the model ignores them: damaged states, and the Backups of a recovery.
	otherRecords map[string][]record
	// primary is the store in which the writer keeps the change logs.
	primary *storetest.Memory
	// While mirrorLags is set, the writes to the mirror wait in backlog.
	mirrorLags bool
	backlog    []func()
	// describe, if set, changes the namespaces in the documents of new copies.
	describe func([]tenancy.Namespace) []tenancy.Namespace
	// annotations are those of the control planes in new copies.
	annotations map[string]string
	// editManifest, if set, changes the manifests of new copies.
	editManifest func(*backupstrategy.Manifest)
}

const (
	withLog    = true
	withoutLog = false

	childSuffix = "-dev"
)

func newFakeProduction(t testing.TB) *fakeProduction {
	f := newPlatform(t).fixture
	f.signingKeys = changelogtest.Signer().Keys()
	return &fakeProduction{
		fixture:      f,
		etcds:        map[string]*fakeEtcd{},
		records:      map[string][]record{},
		otherRecords: map[string][]record{},
		primary:      storetest.NewMemory(),
	}
}

func nameIn(namespace, name string) client.ObjectKey {
	return client.ObjectKey{Namespace: namespace, Name: name}
}

func schemaFor(name client.ObjectKey) string {
	return name.Namespace + "_" + name.Name
}

func (p *fakeProduction) now() time.Time {
	return noon.Add(time.Duration(p.hour)*time.Hour + p.delay)
}

// tick lets an hour pass. The clock of a synctest bubble follows.
func (p *fakeProduction) tick(event ...any) {
	p.hour++
	p.delay = 0
	if _, isTest := p.t.(*testing.T); isTest {
		time.Sleep(time.Until(p.now()))
		p.t.Log(state.FormatSecond(p.now()), event)
	}
}

// install starts a new lineage.
func (p *fakeProduction) install(etcd string, logged bool) {
	p.tick("install", etcd, "with a log:", logged)
	e := &fakeEtcd{}
	e.lineage = fmt.Sprintf("%08d", p.hour)
	e.revision = 1
	e.planes = map[client.ObjectKey]fakePlane{}
	if logged {
		id := changelog.Identity{Namespace: etcd, Application: p.etcdName}
		e.log = changelogtest.New(p.t, changelog.In(p.primary, etcd+"/"+p.etcdName), id, e.revision, p.now())
	}
	p.etcds[etcd] = e
	p.backUp(etcd)
}

// create is followed by a Backup, as the controller takes one for new keys.
func (p *fakeProduction) create(etcd string, name client.ObjectKey) {
	p.arrive(etcd, name, fmt.Sprint("uid-", p.hour))
	p.backUp(etcd)
}

func (p *fakeProduction) arrive(etcd string, name client.ObjectKey, uid string) {
	p.tick("start", name, "on", etcd)
	e := p.etcds[etcd]
	e.planes[name] = fakePlane{uid: uid, data: p.hour}
	p.commit(etcd, changelogtest.Put("/"+schemaFor(name)+"/namespaces/kube-system", "v", e.revision+1, 1))
}

func (p *fakeProduction) write(etcd string, name client.ObjectKey) {
	p.tick("write to", name, "on", etcd)
	e := p.etcds[etcd]
	e.planes[name] = fakePlane{uid: e.planes[name].uid, data: p.hour}
	p.commit(etcd, changelogtest.Put(fmt.Sprint("/", schemaFor(name), "/", p.hour), "v", e.revision+1, 1))
}

func (p *fakeProduction) remove(etcd string, name client.ObjectKey) {
	p.tick("delete", name, "on", etcd)
	delete(p.etcds[etcd].planes, name)
	p.commit(etcd, deletes(schemaFor(name)))
}

// removeRunning deletes a control plane whose API server outlives its data, and creates kube-system again. If
// publishesCA is set, its controller manager is still running too.
func (p *fakeProduction) removeRunning(etcd string, name client.ObjectKey, publishesCA bool) {
	e := p.etcds[etcd]
	uid := e.planes[name].uid
	p.remove(etcd, name)

	p.t.Log("its API server writes again, and publishes its CA:", publishesCA)
	p.delay = 400 * time.Millisecond
	e.remnants = append(slices.Clone(e.remnants), name)
	p.commit(etcd, changelogtest.Put("/"+schemaFor(name)+"/namespaces/kube-system", "v", e.revision+1, 1))
	if publishesCA {
		p.delay = 2 * time.Second
		key := "/" + schemaFor(name) + "/configmaps/kube-system/kube-root-ca.crt"
		p.commit(etcd, changelogtest.Put(key, certificate(uid), e.revision+1, 1))
	}
}

// move takes a child's control plane to the child's own etcd. Its old data stay behind.
func (p *fakeProduction) move(from string, name client.ObjectKey) {
	left := p.etcds[from].planes[name]
	left.moved = true
	p.etcds[from].planes[name] = left
	p.arrive(name.Namespace, name, left.uid)
	p.backUp(name.Namespace)
}

func (p *fakeProduction) protection() mirror.Protection {
	return mirror.Protection{Recipients: []age.Recipient{p.identity.Recipient()}}
}

func (p *fakeProduction) commit(etcd string, event changelog.Event) {
	e := p.etcds[etcd]
	e.revision++
	if e.log == nil {
		return
	}
	ctx := p.t.Context()
	e.log.Add(changelog.Revision{Number: e.revision, Received: p.now(), Events: []changelog.Event{event}})
	name := e.log.Flush(e.revision, p.now())
	info := changelog.SegmentInfo{Name: name}
	content, err := changelog.FetchSegment(ctx, e.log.Dir, e.log.Keys, e.log.Head.Identity, info)
	require.NoError(p.t, err)
	p.remember(etcd, "")

	base := e.lastBase
	p.toMirror(func() {
		_, err := p.bucket.WriteSegment(ctx, base, changelog.Segment{Name: name, Content: content}, p.protection())
		require.NoError(p.t, err)
	})
}

func (p *fakeProduction) toMirror(write func()) {
	p.backlog = append(p.backlog, write)
	if !p.mirrorLags {
		p.catchUp()
	}
}

// catchUp ends the mirror's lag.
func (p *fakeProduction) catchUp() {
	for _, write := range p.backlog {
		write()
	}
	p.backlog = nil
	p.mirrorLags = false
}

// rotateKey encrypts all further objects in the mirror for a new key.
func (p *fakeProduction) rotateKey() {
	p.tick("rotate the mirror's key")
	identity, err := sealingtest.ClassicKey()
	require.NoError(p.t, err)
	p.identity = identity
}

// expire deletes the copies and the segments of an etcd that are older than a copy.
func (p *fakeProduction) expire(etcd string, kept record) {
	p.tick("expire all of", etcd, "before", kept.backup)
	p.records[etcd] = slices.DeleteFunc(p.records[etcd], func(r record) bool { return r.at.Before(kept.at) })

	ctx := p.t.Context()
	var expired []string
	for object, err := range p.bucket.Store.List(ctx, "") {
		require.NoError(p.t, err)
		ofEtcd := slices.Contains(strings.Split(object.Key, "/"), etcd)
		if ofEtcd && object.Modified.Before(kept.at) {
			expired = append(expired, object.Key)
		}
	}
	require.NotEmpty(p.t, expired)
	for _, key := range expired {
		require.NoError(p.t, p.bucket.Store.Delete(ctx, key))
	}
}

func (p *fakeProduction) remember(etcd, backup string) record {
	r := p.etcds[etcd].record
	r.at = p.now()
	r.backup = backup
	r.planes = maps.Clone(r.planes)
	p.records[etcd] = append(p.records[etcd], r)
	return r
}

func (p *fakeProduction) backUp(etcd string) {
	p.tick("back up", etcd)
	e := p.etcds[etcd]
	maps.DeleteFunc(e.planes, func(_ client.ObjectKey, plane fakePlane) bool { return plane.moved })
	r := p.remember(etcd, fmt.Sprint("backup-", p.hour))
	p.toMirror(func() { p.copyToMirror(etcd, r, r.lineage) })
	if e.log == nil {
		return
	}

	checksum := r.checksum()
	e.log.Base(r.backup+"-1.db", checksum, r.revision, r.at)
	_, base, err := changelog.FetchBase(p.t.Context(), e.log.Dir, e.log.Keys, etcd, checksum)
	require.NoError(p.t, err)
	e.lastBase, err = mirror.NewName(mirror.Origin{
		Namespace: etcd, Application: p.etcdName, Lineage: r.lineage, UID: r.backup, Checksum: checksum, Created: r.at,
	})
	require.NoError(p.t, err)
	name := e.lastBase
	p.toMirror(func() { require.NoError(p.t, p.bucket.WriteBase(p.t.Context(), name, base, p.protection())) })
}

func (p *fakeProduction) takeSafetySnapshot(etcd, job string) {
	p.editManifest = func(m *backupstrategy.Manifest) { m.SafetyFor = job }
	p.backUp(etcd)
	p.editManifest = nil
}

// damageAndRestore backs up a good state and a damaged one, and restores the good one, which it returns. The stores get
// nothing of the restored etcd.
func (p *fakeProduction) damageAndRestore(etcd string, name client.ObjectKey) record {
	p.backUp(etcd)
	good := len(p.records[etcd])
	p.write(etcd, name)
	p.backUp(etcd)
	p.takeSafetySnapshot(etcd, "undo")
	// The log continues until the restore deletes the cluster.
	p.delay = 2 * time.Minute
	p.commit(etcd, changelogtest.Put("/"+schemaFor(name)+"/lease", "v", p.etcds[etcd].revision+1, 1))

	p.otherRecords[etcd] = append(p.otherRecords[etcd], p.records[etcd][good:]...)
	p.records[etcd] = p.records[etcd][:good]
	return p.newest(etcd)
}

// useFormerEtcd gives a control plane an etcd in its own namespace, deletes both, and lets a month pass.
func (p *fakeProduction) useFormerEtcd(name client.ObjectKey) {
	p.install(name.Namespace, withoutLog)
	p.create(name.Namespace, name)
	delete(p.etcds, name.Namespace)
	p.hour += 30 * 24
}

// stored returns the newest record that matches, including those that the model ignores.
func (p *fakeProduction) stored(etcd string, matches func(record) bool) record {
	if i := slices.IndexFunc(p.otherRecords[etcd], matches); i >= 0 {
		return p.otherRecords[etcd][i]
	}
	return p.lastRecord(etcd, matches)
}

func sortedNames(planes map[client.ObjectKey]fakePlane) []client.ObjectKey {
	return slices.SortedFunc(maps.Keys(planes), func(a, b client.ObjectKey) int {
		return strings.Compare(a.String(), b.String())
	})
}

func labelsOf(namespace string) map[string]string {
	return map[string]string{cozystack.LabelNamespaceEtcd: strings.TrimSuffix(namespace, childSuffix)}
}

func dailyPlan(class string) tenancy.Plan {
	plan := tenancy.Plan{Name: "to-" + class}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	plan.Spec.BackupClassName = class
	plan.Spec.Schedule.Cron = "@daily"
	return plan
}

func (p *fakeProduction) copyToMirror(etcd string, r record, clusterUID string) {
	plans := []tenancy.Plan{dailyPlan("primary")}
	plans[0].Spec.ApplicationRef.Name = p.etcdName
	p.namespaces = []tenancy.Namespace{{Name: etcd, Labels: labelsOf(etcd), Plans: plans}}
	document := none
	for _, name := range sortedNames(r.planes) {
		spec := fmt.Sprintf(`{"dataStore":%q,"dataStoreSchema":%q}`, etcd, schemaFor(name))
		document = withControlPlane(document, name.Namespace, name.Name, spec)
		document.ControlPlanes[len(document.ControlPlanes)-1].Annotations = p.annotations
		ca := &document.Items[len(document.Items)-2]
		ca.Data["key"] = []byte(r.planes[name].uid)
		ca.Data["ca.crt"] = []byte(certificate(r.planes[name].uid))
		if name.Namespace != etcd {
			p.namespaces = append(p.namespaces[:1], tenancy.Namespace{Name: name.Namespace, Labels: labelsOf(etcd)})
		}
	}
	if p.describe != nil {
		p.namespaces = p.describe(p.namespaces)
	}
	p.store(etcd, r.backup, r.lineage, int(r.at.Sub(noon).Hours()), document, func(m *backupstrategy.Manifest) {
		m.ControlPlanes = r.listing(etcd)
		m.Etcd.Revision = fmt.Sprint(r.revision)
		m.Etcd.ClusterUID = clusterUID
		if p.editManifest != nil {
			p.editManifest(m)
		}
	})
}

// lastRecord returns the newest record of an etcd that matches, or the zero value.
func (p *fakeProduction) lastRecord(etcd string, matches func(record) bool) record {
	for _, r := range slices.Backward(p.records[etcd]) {
		if matches(r) {
			return r
		}
	}
	return record{}
}

// newest returns the newest record of an etcd that has had a write, or the zero value.
func (p *fakeProduction) newest(etcd string) record {
	return p.lastRecord(etcd, func(r record) bool { return r.revision > 1 })
}
