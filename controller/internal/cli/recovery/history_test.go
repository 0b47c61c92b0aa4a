package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
)

var (
	recoverAllArgs = []string{"-A", "--full", "--yes", "--mirror=offsite"}
	rehearseArgs   = slices.Concat(recoverAllArgs, []string{"--rehearse", "--staging-class=primary"})
)

const (
	childTenant = parentTenant + childSuffix
	otherTenant = "tenant-b"
)

// A platform has a random history, and then it is lost, or one of its tenants is. An administrator who runs the printed
// commands must reach exit code 0, and each control plane must then hold what the rules in history_model_test.go say.
// RECOVERY_SEEDS sets the number of histories.
func TestRandomPlatformHistories(t *testing.T) {
	seeds, err := strconv.ParseUint(cmp.Or(os.Getenv("RECOVERY_SEEDS"), "80"), 10, 64)
	require.NoError(t, err, "RECOVERY_SEEDS")
	losses := []struct {
		name string
		play func(*history)
	}{
		{name: "platform", play: (*history).losePlatform},
		{name: "tenant", play: (*history).loseTenant},
		{name: "platform", play: (*history).losePlatform},
		{name: "child", play: (*history).loseChild},
		{name: "control-plane", play: (*history).loseControlPlane},
	}
	for seed := range seeds {
		loss := losses[seed%uint64(len(losses))]
		t.Run(fmt.Sprint(seed, "-", loss.name), func(t *testing.T) {
			withStandby(t, func(t *testing.T, c *fakeStandby) { loss.play(newHistory(t, c, seed)) })
		})
	}
}

// history is one platform, with its administrator.
type history struct {
	*fakeStandby
	random *rand.Rand
	// keyFile is the file of --identity. It lacks the newest key while keyIsMissing is set.
	keyFile      string
	keyIsMissing bool
	// line is the last "recover" command.
	line commandLine

	// tenant is the namespace that is lost, or "" for the whole platform.
	tenant string
	// childsLast has the control planes that were deleted with the child, if that is the tenant.
	childsLast []client.ObjectKey
	// hasEarlierState means that a rehearsal or a finished recovery has left control planes in the cluster.
	hasEarlierState bool
	// lostAlone is the control plane that was deleted from its namespace's running etcd, if that is the loss.
	lostAlone client.ObjectKey
	// restoredBackup is what the parent's etcd was restored to just before the loss, and withoutCopy its last Backup
	// if the mirror does not get that.
	restoredBackup string
	withoutCopy    string
	// wantsPrevious has the control planes whose predecessor the administrator has asked for.
	wantsPrevious []string
}

func newHistory(t *testing.T, c *fakeStandby, seed uint64) *history {
	h := &history{fakeStandby: c, random: rand.New(rand.NewPCG(seed, 0))}
	h.keyFile = filepath.Join(t.TempDir(), "key.txt")
	require.NoError(t, os.WriteFile(h.keyFile, nil, 0o600))
	h.addCurrentKey()
	return h
}

func (h *history) addCurrentKey() {
	keys, err := os.ReadFile(h.keyFile)
	require.NoError(h.t, err)
	require.NoError(h.t, os.WriteFile(h.keyFile, fmt.Appendln(keys, h.identity), 0o600))
	h.keyIsMissing = false
}

func (h *history) oneIn(n int) bool {
	return h.random.IntN(n) == 0
}

func pick[T any](h *history, from []T) T {
	return from[h.random.IntN(len(from))]
}

// recoverLine returns the command of the guides.
func (h *history) recoverLine(more ...string) commandLine {
	line := commandLine{"kubectl", "cozy-etcd", "recover", "--full", "--yes", "--mirror", "offsite"}
	line = append(line, "--identity", h.keyFile, "--timeout", "2m")
	if h.tenant == "" {
		line = append(line, "-A")
	} else {
		line = append(line, "-n", h.tenant)
	}
	if h.lostAlone.Name != "" {
		line = append(line, "--include-control-planes="+h.lostAlone.String())
	}
	return append(line, more...)
}

func (h *history) losePlatform() {
	etcds := []string{parentTenant, parentTenant, parentTenant, otherTenant, otherTenant, childTenant}
	if name := nameIn(childTenant, "prod"); h.oneIn(8) {
		h.useFormerEtcd(name)
		h.install(parentTenant, h.oneIn(2))
		h.create(parentTenant, name)
	}
	h.operate(etcds, 6+h.random.IntN(20))
	h.startsLate = h.oneIn(2)
	if h.oneIn(3) {
		h.followAdvice(h.recoverLine("--rehearse", "--staging-class", "primary"))
		require.True(h.t, h.mirrorIsReadOnly())
		h.hasEarlierState = true
		h.operate(etcds, h.random.IntN(10))
	}
	if h.oneIn(4) {
		h.rotateKey()
		h.keyIsMissing = true
		h.operate(etcds, 1+h.random.IntN(8))
	}

	h.followAdvice(h.recoverLine())
	require.False(h.t, h.mirrorIsReadOnly())
	if h.keyIsMissing {
		h.addCurrentKey()
	}
	h.repeat()
}

// loseTenant deletes a namespace that has its own etcd. The mirror gets nothing of it afterwards.
func (h *history) loseTenant() {
	h.tenant = parentTenant
	name := nameIn(parentTenant, "prod")
	h.prepareDeletion(name)
	// The choice of a lineage would be the choice of a state.
	oneLineage := h.records[parentTenant][0].lineage == h.etcds[parentTenant].lineage
	switch {
	case oneLineage && h.oneIn(4):
		h.catchUp()
		h.restoredBackup = h.damageAndRestore(parentTenant, name).backup
	case oneLineage && h.etcds[parentTenant].log == nil && h.oneIn(2):
		h.catchUp()
		h.backUp(parentTenant)
		h.write(parentTenant, name)
		h.withoutCopy = h.backUpWithoutCopy(parentTenant).backup
	default:
		if !h.mirrorLags && h.oneIn(4) {
			h.backUpDuringDeletion()
		}
		// Kamaji is sometimes quick enough to delete the data before the etcd is gone.
		if h.oneIn(2) {
			h.deleteAll(sortedNames(h.etcds[parentTenant].planes))
		}
	}
	h.saveHead(parentTenant)
	h.trustOwnKey()
	h.startsLate = h.oneIn(2)

	h.followAdvice(h.recoverLine())
	h.repeat()
}

// loseChild deletes a namespace that uses its parent's etcd. That etcd keeps running, and the mirror catches up.
func (h *history) loseChild() {
	h.tenant = childTenant
	if h.oneIn(4) {
		h.useFormerEtcd(nameIn(childTenant, "prod"))
	}
	h.prepareDeletion(nameIn(childTenant, "prod"))
	switch {
	case h.oneIn(3):
		// The last Backup is an earlier one.
	case h.mirrorLags:
		h.backUp(parentTenant)
		h.keepBackup(parentTenant, h.newest(parentTenant))
	default:
		h.backUpDuringDeletion()
	}
	h.childsLast = slices.DeleteFunc(sortedNames(h.etcds[parentTenant].planes), func(name client.ObjectKey) bool {
		return name.Namespace != childTenant
	})
	h.deleteAll(h.childsLast)
	h.recoverBesideNeighbours()
}

// loseControlPlane deletes one control plane from the etcd of its own namespace, which keeps running.
func (h *history) loseControlPlane() {
	h.tenant = parentTenant
	h.lostAlone = nameIn(parentTenant, "trial")
	h.prepareDeletion(h.lostAlone)
	h.deleteInProduction(parentTenant, h.lostAlone)
	h.recoverBesideNeighbours()
}

func (h *history) etcdKeepsRunning() bool {
	return h.tenant == childTenant || h.lostAlone.Name != ""
}

// isNeighbour reports whether a control plane is beside the lost ones, on an etcd that keeps running.
func (h *history) isNeighbour(name client.ObjectKey) bool {
	if h.tenant == childTenant {
		return name.Namespace != childTenant
	}
	return h.etcdKeepsRunning() && name != h.lostAlone
}

func (h *history) recoverBesideNeighbours() {
	if !h.mirrorLags && h.oneIn(3) {
		h.backUp(parentTenant)
	}
	h.saveHead(parentTenant)
	h.trustOwnKey()
	h.keepRunning(parentTenant)
	if h.oneIn(2) {
		h.t.Log("the plugin cannot reach the primary store")
		h.primary.Fail = func(string, string) error { return store.ErrUnavailable }
	}
	h.add(&backupsv1alpha1.Plan{ObjectMeta: metaOf(parentTenant, "daily"), Spec: dailyPlan("primary").Spec})

	// The first run begins at the next hour.
	catchUp := time.AfterFunc(time.Hour+30*time.Second, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.catchUp()
	})
	defer catchUp.Stop()
	h.followAdvice(h.recoverLine())
	h.repeat()
}

// prepareDeletion gives the parent's etcd a history that ends with a running control plane and a few writes. The mirror
// may lack those.
func (h *history) prepareDeletion(running client.ObjectKey) {
	h.patchMirror(`{"spec":{"readOnly":false}}`)
	h.operate([]string{parentTenant, parentTenant, otherTenant}, 4+h.random.IntN(12))
	if h.etcds[parentTenant] == nil {
		h.install(parentTenant, h.oneIn(2))
	}
	h.create(parentTenant, running)
	if h.oneIn(5) {
		h.deleteInProduction(parentTenant, running)
		h.create(parentTenant, running)
	}
	h.changeControlPlanes(parentTenant, running, h.random.IntN(4))

	h.mirrorLags = h.oneIn(2)
	h.t.Log("the mirror lags from now on:", h.mirrorLags)
	h.changeControlPlanes(parentTenant, running, 1+h.random.IntN(3))
}

// changeControlPlanes writes to the control planes of an etcd, and deletes some of them, apart from one.
func (h *history) changeControlPlanes(etcd string, kept client.ObjectKey, events int) {
	for range events {
		name := pick(h, sortedNames(h.etcds[etcd].planes))
		if name != kept && h.oneIn(3) {
			h.deleteInProduction(etcd, name)
		} else {
			h.write(etcd, name)
		}
	}
}

// backUpDuringDeletion takes a Backup whose copy is made after the deletion of the tenant has begun.
func (h *history) backUpDuringDeletion() {
	isGone := h.tenant == childTenant && !h.oneIn(3)
	h.t.Log("the next copy is made during the deletion, and lacks the namespace:", isGone)
	h.describe = func(namespaces []tenancy.Namespace) []tenancy.Namespace {
		i := slices.IndexFunc(namespaces, func(n tenancy.Namespace) bool { return n.Name == h.tenant })
		if isGone {
			return slices.Delete(namespaces, i, i+1)
		}
		namespaces[i].Deleting = true
		namespaces[i].Plans = nil
		return namespaces
	}
	h.backUp(parentTenant)
	h.describe = nil
}

func (h *history) deleteAll(names []client.ObjectKey) {
	for _, name := range names {
		h.deleteInProduction(parentTenant, name)
	}
}

func (h *history) deleteInProduction(etcd string, name client.ObjectKey) {
	if h.oneIn(3) {
		h.remove(etcd, name)
		return
	}
	publishesCA := h.oneIn(2)
	h.removeRunning(etcd, name, publishesCA)
}

// operate lets random things happen in production.
func (h *history) operate(etcds []string, events int) {
	for range events {
		etcd := pick(h, etcds)
		switch {
		case h.etcds[etcd] == nil:
			h.install(etcd, h.oneIn(2))
		case h.oneIn(25):
			h.tick("delete etcd", etcd)
			delete(h.etcds, etcd)
		case h.oneIn(20):
			h.hour += 3 * 24
		case h.oneIn(15):
			h.expireSome(etcd)
		case h.oneIn(5):
			h.backUp(etcd)
		default:
			h.changeControlPlane(etcd)
		}
	}
}

// expireSome keeps a copy that has data, as retention does.
func (h *history) expireSome(etcd string) {
	candidates := slices.DeleteFunc(slices.Clone(h.records[etcd][1:]), func(r record) bool {
		return r.backup == "" || len(r.planes) == 0
	})
	if len(candidates) > 0 {
		h.expire(etcd, pick(h, candidates))
	}
}

func (h *history) changeControlPlane(etcd string) {
	planes := maps.Clone(h.etcds[etcd].planes)
	maps.DeleteFunc(planes, func(_ client.ObjectKey, plane fakePlane) bool { return plane.moved })
	if len(planes) == 0 || h.oneIn(4) {
		// The name "main" is used again after a deletion.
		name := nameIn(etcd, "main")
		if _, taken := planes[name]; taken || h.oneIn(2) {
			name = nameIn(childOf(etcd), fmt.Sprint("kube-", h.hour))
		}
		h.create(etcd, name)
		return
	}

	name := pick(h, sortedNames(planes))
	canMove := name.Namespace != etcd && h.etcds[name.Namespace] != nil
	switch {
	case canMove && h.oneIn(2):
		h.move(etcd, name)
	case h.oneIn(3):
		h.deleteInProduction(etcd, name)
	case h.oneIn(6):
		// A live restore is one more write, if a Backup follows it.
		h.takeSafetySnapshot(etcd, "live")
		h.write(etcd, name)
		h.backUp(etcd)
	default:
		h.write(etcd, name)
	}
}

// childOf returns the namespace of a tenant's child. A child has none, so it gets its own.
func childOf(namespace string) string {
	if namespace == childTenant {
		return namespace
	}
	return namespace + childSuffix
}
