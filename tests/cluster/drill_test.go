package cluster

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

// TestDrill runs one half of a disaster drill. Between the halves, the cluster is destroyed. Only a mirror or a private
// store survives.
func TestDrill(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	if !c.drillsPrivateStore(t) {
		needMirrorStore(t)
	}
	if !c.serves(t, cozystackGroup, "Tenant") {
		needSetting(t, "CREDENTIALS")
	}
	needPrograms(t, "jq")
	switch setting("OPERATION", "") {
	case "write":
		d := newDrill(t, c)
		d.createTenants()
		if !d.private {
			d.newShell(d.shop).paste(commands(t, recoveryPage, "Before a disaster")...)
		}
		d.writeUntilDisaster()
	case "recover":
		d := newDrill(t, c)
		require.NotZero(t, d.Round, "DRILL_DIR has no state: run OPERATION=write first")
		d.recoverAll()
		d.verify()
		d.writeUntilDisaster()
	case "deleted-tenant":
		c.cozyRoot(t)
		d := newDrill(t, c)
		require.NotZero(t, d.Round, "DRILL_DIR has no state: run OPERATION=write first")
		d.recoverDeletedTenant()
	case "time":
		compareRecoveryWithReplace(t, c)
	default:
		t.Skip("needs OPERATION=write, recover, deleted-tenant or time")
	}
}

// drillsPrivateStore reports whether the drill has no mirror. BACKUP_CLASS must then have a private store, and be the
// class of default Plans.
func (c *cluster) drillsPrivateStore(t *testing.T) bool {
	return setting("MIRROR_ENDPOINT", "") == "" && c.serves(t, cozystackGroup, "Tenant")
}

// drill has three tenants. The first owns an etcd with three members and a change log, and writes to it directly. Its
// child has a control plane on that etcd. The third has a control plane on a single member, with a default Plan.
//
// On Cozystack, each etcd has one member, and each control plane has a pool. The child's application is like one from
// before v1.8. The third tenant's has its own etcd, with a change log.
type drill struct {
	drillState
	t         *testing.T
	dir       string
	plugin    pluginUser
	cozystack bool
	private   bool

	shop *tenant
	dev  controlPlane
	blog controlPlane
}

// drillState is what one half leaves for the next.
type drillState struct {
	// MirrorKey is the drill's prefix in the mirror's bucket.
	MirrorKey string
	// Round counts the halves that have written.
	Round int
	// ControlPlanes are keyed by namespace.
	ControlPlanes map[string]*planeRecord
	// Recovery is for the steps that delete a Tenant.
	Recovery cozyRecoveryState
}

func newDrill(t *testing.T, c *cluster) *drill {
	d := &drill{t: t, dir: setting("DRILL_DIR", ""), cozystack: c.serves(t, cozystackGroup, "Tenant")}
	d.private = c.drillsPrivateStore(t)
	require.True(t, filepath.IsAbs(d.dir), "DRILL_DIR=%s: give the absolute path of a directory", d.dir)
	require.NoError(t, os.MkdirAll(d.dir, 0o700))

	root := &tenant{cluster: c, t: t, namespace: rootNamespace}
	d.shop = root.cozyChild("shop")
	d.dev = d.shop.cozyChild("dev").cozyKubernetes(drillApplication)
	d.blog = root.cozyChild("blog").cozyKubernetes(drillApplication)
	if d.cozystack {
		d.blog.application = drillApplication
	}
	d.plugin = d.shop.newPlugin()

	saved, err := os.ReadFile(d.stateFile())
	if !os.IsNotExist(err) {
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(saved, &d.drillState))
	}
	return d
}

func (d *drill) stateFile() string      { return filepath.Join(d.dir, "state.json") }
func (d *drill) keyFile() string        { return filepath.Join(d.dir, "key.txt") }
func (d *drill) planes() []controlPlane { return []controlPlane{d.dev, d.blog} }

// loggedEtcds returns the owners of the etcds that have a change log, and loggedPlanes the control planes on those.
func (d *drill) loggedEtcds() []*tenant {
	if d.cozystack {
		return []*tenant{d.shop, d.blog.tenant}
	}
	return []*tenant{d.shop}
}

func (d *drill) loggedPlanes() []controlPlane { return d.planes()[:len(d.loggedEtcds())] }

func (d *drill) save() {
	encoded, err := json.Marshal(d.drillState)
	require.NoError(d.t, err)
	require.NoError(d.t, os.WriteFile(d.stateFile(), encoded, 0o600))
}

func roundName(round int) string { return fmt.Sprintf("round-%d", round) }

// writeUntilDisaster writes values that only the change log has, and waits until the surviving store has them. Both control
// planes get further writes until the command DESTROY has ended. Those writes may be lost.
func (d *drill) writeUntilDisaster() {
	d.Round++
	round := roundName(d.Round)
	for _, owner := range d.loggedEtcds() {
		if base := owner.awaitBaseOtherThan(""); !d.private {
			owner.awaitCopy(base)
		}
	}
	d.shop.put(round, "logged")
	for _, plane := range d.loggedPlanes() {
		plane.put(round, "logged")
	}

	stops := map[string]func() ([]string, []error){}
	for _, plane := range d.planes() {
		plane.set(round, "start", "of the load")
		stops[plane.namespace] = plane.load(round)
	}
	written := time.Now()
	for _, owner := range d.loggedEtcds() {
		if d.private {
			at := written.Add(time.Second).UTC().Format(time.RFC3339)
			d.plugin.awaitExit(0, "", "ls", "-n", owner.namespace, "--at="+at)
		} else {
			owner.awaitLogInMirrorUntil(d.MirrorKey, written)
		}
	}

	if destroy := setting("DESTROY", ""); destroy != "" {
		// The log has just been copied, which would be the luckiest moment for a disaster.
		const halfACopyInterval = 5 * shortestFlush / 2
		time.Sleep(halfACopyInterval)
		d.t.Logf("the disaster is at %s", time.Now().UTC().Format(time.RFC3339))
		output, err := exec.CommandContext(d.t.Context(), "sh", "-c", destroy).CombinedOutput()
		require.NoError(d.t, err, "DESTROY: %s", output)
	}
	for namespace, stop := range stops {
		d.ControlPlanes[namespace].LastWrites, _ = stop()
	}
	d.save()
}

// command returns "recover" with the flags that the guide gives for the platform.
func (d *drill) command(flags ...string) *exec.Cmd {
	args := []string{"recover"}
	if !d.private {
		args = append(args, "--mirror", drillMirror, "--identity", d.keyFile())
	}
	if !d.cozystack {
		args = append(append(args, credentialsFlags()...), "--chart", chart)
	}
	cmd := exec.CommandContext(d.t.Context(), d.plugin.binary, append(args, flags...)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+d.plugin.kubeconfig)
	return cmd
}

func (d *drill) recoverAll() {
	t := d.t
	if !d.private {
		d.prepareCluster()
	}
	d.checkChildNeedsFull()

	start := time.Now()
	for text := range strings.SplitSeq(setting("INTERRUPT_AT", ""), ",") {
		if text != "" {
			output, err := d.runFull(text)
			require.Error(t, err)
			require.Contains(t, output, "Interrupted")
		}
	}
	output, err := d.runFull(neverInterrupt)
	require.NoError(t, err)
	t.Logf("RESULT: the recovery took %s", time.Since(start).Round(time.Second))
	_, result, _ := strings.Cut(output, "RESULT")
	require.Equal(t, len(d.planes()), strings.Count(result, "serves, Protected"))
	require.NotContains(t, result, "had no Plan")
	require.NotContains(t, result, "left out")

	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(t, d.shop.List(t.Context(), jobs))
	// The RestoreJob of an application has a delegate.
	jobs.Items = slices.DeleteFunc(jobs.Items, func(j backupsv1alpha1.RestoreJob) bool {
		return !strings.HasPrefix(j.Name, "recover-")
	})
	for _, restore := range jobs.Items {
		t.Logf("RESULT: the restore of %s ran from %s to %s", restore.Namespace,
			restore.CreationTimestamp.Sub(start).Round(time.Second),
			restore.Status.CompletedAt.Sub(start).Round(time.Second))
	}
	require.Len(t, jobs.Items, 2, "each etcd is restored once")
}

// recoverDeletedTenant deletes the Tenant whose application has its own etcd, and follows the guide to get it back.
// The other tenants must not notice.
func (d *drill) recoverDeletedTenant() {
	t := d.t
	apiServer := d.dev.apiServerUID()
	if d.Recovery.Prepared == "" {
		d.shop.cozyRoot(t).deleteCozyTenant("blog")
		d.Recovery.Prepared = t.Name()
		d.save()
	}

	start := time.Now()
	output := d.recoverTenant(d.blog.namespace)
	t.Logf("RESULT: the recovery of the deleted Tenant took %s", time.Since(start).Round(time.Second))
	require.Contains(t, output, "serves, Protected")
	d.verifyPlane(d.blog)
	require.Equal(t, apiServer, d.dev.apiServerUID())
	d.plugin.awaitExit(0, "restorable from", "status", "-n", d.blog.namespace, "--kubernetes="+drillApplication)
	d.Recovery.Prepared = ""
	d.save()
}

// newShell returns a shell in the directory that outlives the cluster, in which tenant-a is the given tenant.
func (d *drill) newShell(tn *tenant) *shell {
	sh := tn.newShell()
	sh.dir = d.dir
	return sh
}

// prepareCluster pastes what the guide has before "recover".
func (d *drill) prepareCluster() {
	installController, applyMirror := preparationCommands(d.t)
	sh := d.newShell(d.shop)
	if d.cozystack {
		// An earlier attempt may have made the mirror writable already.
		err := d.shop.Get(d.t.Context(), client.ObjectKey{Name: drillMirror}, &mirrorv1alpha1.BackupMirror{})
		require.NoError(d.t, client.IgnoreNotFound(err))
		if apierrors.IsNotFound(err) {
			sh.paste(applyMirror)
		}
		return
	}
	// The controller is already installed, and only its values name the image under test.
	sh.replacements = append(sh.replacements, "--install", "--install --reset-then-reuse-values")
	sh.paste(installController, applyMirror)

	storeKey, _ := recoveryCommands(d.t)
	for _, owner := range []*tenant{d.shop, d.blog.tenant} {
		sh := d.newShell(owner)
		sh.saveKey(owner.credentials())
		sh.paste(storeKey)
	}
}

// checkChildNeedsFull checks the plan without --full, unless an earlier attempt has created the child already.
func (d *drill) checkChildNeedsFull() {
	if d.dev.Get(d.t.Context(), d.dev.key("default"), &corev1.ServiceAccount{}) == nil {
		return
	}
	output, err := d.command("-A", "--dry-run", "--class="+d.class()).CombinedOutput()
	require.EqualError(d.t, err, "exit status 3", "%s", output)
	if d.cozystack {
		require.Contains(d.t, string(output), "Set etcd: true in Tenant shop")
		require.Contains(d.t, string(output), "its namespace is missing: create its Tenant")
		return
	}
	require.Contains(d.t, string(output), d.dev.key(d.dev.name).String()+": it is left out")
	require.NotContains(d.t, string(output), "mounts Secret", "the chart provides all mounted Secrets")
}

// runFull pastes the guide's "recover". The command replaces the shell, so that it gets the interrupt.
func (d *drill) runFull(interruptAt string) (string, error) {
	_, runRecover := recoveryCommands(d.t)
	sh := d.newShell(d.shop)
	if d.private {
		sh.replacements = append(sh.replacements, "--class cozy-etcd", "--class "+d.class())
		var review string
		review, runRecover, _ = strings.Cut(commands(d.t, recoveryPage, "Recover from a private store")[0], "\n")
		sh.paste(review)
	} else if d.cozystack {
		// A test cluster can have several classes.
		runRecover = strings.TrimSpace(commands(d.t, recoveryPage, "On Cozystack")[0]) + " --class=" + d.class()
	}
	runRecover = strings.TrimSpace(runRecover) + " --timeout=" + patience.String()
	sh.input = "recover\n"
	return d.stream(sh.command(d.t.Context(), "exec "+runRecover), interruptAt)
}

const neverInterrupt = ""

// stream logs a command's stderr while it runs, and presses Ctrl-C when it prints the text interruptAt.
func (d *drill) stream(cmd *exec.Cmd, interruptAt string) (string, error) {
	d.t.Log(cmd)
	stderr, err := cmd.StderrPipe()
	require.NoError(d.t, err)
	start := time.Now()
	require.NoError(d.t, cmd.Start())

	var output strings.Builder
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		d.t.Logf("%3.0fs %s", time.Since(start).Seconds(), lines.Text())
		fmt.Fprintln(&output, lines.Text())
		if interruptAt != "" && strings.Contains(lines.Text(), interruptAt) {
			require.NoError(d.t, cmd.Process.Signal(os.Interrupt))
			interruptAt = ""
		}
	}
	return output.String(), cmd.Wait()
}

func (d *drill) verify() {
	for round := 1; round <= d.Round; round++ {
		require.Equal(d.t, "logged", d.shop.get(roundName(round)))
	}
	require.Len(d.t, d.shop.members(), d.sharedMembers())
	require.Len(d.t, d.blog.members(), 1)
	for _, plane := range d.planes() {
		d.verifyPlane(plane)
	}
	if d.cozystack {
		ownEtcd := &etcdv1alpha2.EtcdCluster{}
		err := d.dev.Get(d.t.Context(), d.dev.key(d.dev.name+"-etcd"), ownEtcd)
		require.True(d.t, apierrors.IsNotFound(err), "the older cluster must stay on the shared etcd: %v", err)
	}
}

func (d *drill) verifyPlane(plane controlPlane) {
	d.verifyRecord(plane)
	if slices.Contains(d.loggedPlanes(), plane) {
		for round := 1; round <= d.Round; round++ {
			require.Equal(d.t, "logged", plane.get(roundName(round)))
		}
	}
	if d.cozystack {
		plane.awaitPool()
	}
	d.reportLostWrites(plane)
}

// reportLostWrites counts the acknowledged writes that have not returned. They must be the last ones.
func (d *drill) reportLostWrites(plane controlPlane) {
	list, err := shopIn(plane).CoreV1().ConfigMaps(roundName(d.Round)).List(d.t.Context(), metav1.ListOptions{})
	require.NoError(d.t, err)
	returned := map[string]bool{}
	for _, entry := range list.Items {
		returned["ConfigMap "+entry.Name] = true
	}

	written := d.ControlPlanes[plane.namespace].LastWrites
	lost := slices.DeleteFunc(slices.Clone(written), func(name string) bool { return returned[name] })
	require.Equal(d.t, written[len(written)-len(lost):], lost)
	d.t.Logf("RESULT: %s lost the last %d of %d writes, at two a second", plane.namespace, len(lost), len(written))
}

// compareRecoveryWithReplace times both for one etcd with three members, until all members are ready.
func compareRecoveryWithReplace(t *testing.T, c *cluster) {
	tn := c.install(t, nil)
	fromMirror := tn.newRecovery(tn.createBackupMirror())
	backup := tn.backUpThenChange(tn)
	tn.awaitCopy(backup)

	start := time.Now()
	tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Replace", "safetySnapshot": false}))
	tn.awaitHealthy()
	replaced := time.Since(start).Seconds()

	tn.deleteNamespace()
	start = time.Now()
	fromMirror.mustRun("--yes")
	tn.awaitHealthy()
	recovered := time.Since(start).Seconds()

	const restored = true
	tn.checkData(tn, restored)
	t.Logf("RESULT: Replace took %.0fs, and recover %.0fs: %.2f times as long", replaced, recovered, recovered/replaced)
}
