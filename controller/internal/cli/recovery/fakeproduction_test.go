package recovery

import (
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

// record is a state of an etcd that the mirror has: a snapshot if backup is set, and otherwise a revision in a log.
type record struct {
	at       time.Time
	backup   string
	lineage  string
	revision int64
	planes   map[client.ObjectKey]fakePlane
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
	// etcds and records are by namespace. The records outlive their etcd.
	etcds   map[string]*fakeEtcd
	records map[string][]record
}

const (
	withLog    = true
	withoutLog = false

	childSuffix = "-dev"
)

func newFakeProduction(t testing.TB) *fakeProduction {
	f := newPlatform(t).fixture
	f.signingKeys = changelogtest.Signer().Keys()
	return &fakeProduction{fixture: f, etcds: map[string]*fakeEtcd{}, records: map[string][]record{}}
}

func nameIn(namespace, name string) client.ObjectKey {
	return client.ObjectKey{Namespace: namespace, Name: name}
}

func schemaFor(name client.ObjectKey) string {
	return name.Namespace + "_" + name.Name
}

func (p *fakeProduction) now() time.Time {
	return noon.Add(time.Duration(p.hour) * time.Hour)
}

// tick lets an hour pass. The clock of a synctest bubble follows.
func (p *fakeProduction) tick(event ...any) {
	p.hour++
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
		id := changelog.Identity{Namespace: etcd, Application: "etcd"}
		e.log = changelogtest.New(p.t, changelog.In(storetest.NewMemory(), "etcd"), id, e.revision, p.now())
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
	_, err = p.bucket.WriteSegment(ctx, e.lastBase, changelog.Segment{Name: name, Content: content}, p.protection())
	require.NoError(p.t, err)
	p.remember(etcd, "")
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
	p.copyToMirror(etcd, r, r.lineage)
	if e.log == nil {
		return
	}

	checksum := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte("snapshot of "+r.backup)))
	e.log.Base(r.backup+"-1.db", checksum, r.revision, r.at)
	_, base, err := changelog.FetchBase(p.t.Context(), e.log.Dir, e.log.Keys, etcd, checksum)
	require.NoError(p.t, err)
	e.lastBase, err = mirror.NewName(mirror.Origin{
		Namespace: etcd, Application: "etcd", Lineage: r.lineage, UID: r.backup, Checksum: checksum, Created: r.at,
	})
	require.NoError(p.t, err)
	require.NoError(p.t, p.bucket.WriteBase(p.t.Context(), e.lastBase, base, p.protection()))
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
	p.namespaces = []tenancy.Namespace{{Name: etcd, Labels: labelsOf(etcd), Plans: plans}}
	document := none
	listed := listing{}
	for _, name := range sortedNames(r.planes) {
		spec := fmt.Sprintf(`{"dataStore":%q,"dataStoreSchema":%q}`, etcd, schemaFor(name))
		document = withControlPlane(document, name.Namespace, name.Name, spec)
		ca := &document.Items[len(document.Items)-2]
		ca.Data["key"] = []byte(r.planes[name].uid)
		listed = append(listed, backupstrategy.ManifestControlPlane{
			Namespace:       name.Namespace,
			Name:            name.Name,
			UID:             r.planes[name].uid,
			DataStore:       etcd,
			DataStoreSchema: schemaFor(name),
			HalfRestored:    r.planes[name].halfRestored,
		})
		if name.Namespace != etcd {
			p.namespaces = append(p.namespaces[:1], tenancy.Namespace{Name: name.Namespace, Labels: labelsOf(etcd)})
		}
	}
	p.store(etcd, r.backup, r.lineage, int(r.at.Sub(noon).Hours()), document, func(m *backupstrategy.Manifest) {
		m.ControlPlanes = listed
		m.Etcd.Revision = fmt.Sprint(r.revision)
		m.Etcd.ClusterUID = clusterUID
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
