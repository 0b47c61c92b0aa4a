package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

const (
	// customerMarker is the name and the value of one of the customer's Secrets.
	customerMarker = "marker-of-the-customer"
	// neighbourMarker is a value of the neighbour on each etcd.
	neighbourMarker = "marker-of-a-neighbour"
)

// TestCustomer follows one control plane from its move to another etcd until its erasure. Each step is a command that
// the plugin or the guide prints.
func TestCustomer(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	needPrograms(t, "jq")
	j := c.newCustomerJourney(t)
	undisturbed := j.neighbour.fingerprint()
	stopLoad := j.neighbour.loadWithPause("shop", time.Second)

	for _, stage := range []struct {
		name string
		run  func()
	}{
		{"Kamaji moves the control plane", j.move},
		{"An object from before the move is undeleted", j.undelete},
		{"The control plane returns to before the move", j.rollBack},
		{"It is exported, deleted, and brought back from the file", j.returnFromFile},
		{"It is deleted, and brought back from the change log", j.returnFromLog},
		{"It is erased", j.erase},
	} {
		t.Log(time.Now().Format(time.TimeOnly), stage.name)
		stage.run()
	}

	written, failures := stopLoad()
	require.Empty(t, failures)
	require.Subset(t, slices.Collect(maps.Keys(j.neighbour.contents("shop"))), written)
	require.Equal(t, undisturbed, j.neighbour.fingerprint())
	require.Equal(t, neighbourMarker, j.previous.get(j.stoppedKey))
}

// customerJourney has two isolated etcds with change logs, and a customer in a third namespace.
type customerJourney struct {
	t                 *testing.T
	previous, current *tenant
	prod              controlPlane
	// neighbour runs on the current etcd. stopped is on the previous one, and its schema starts with that of prod.
	neighbour, stopped controlPlane
	stoppedKey         string
	// class stores the control planes' keys with each Backup.
	class string
	// dir is the working directory of all commands.
	dir string
	// beforeMove is a time after the deletion of the ConfigMap prices. kubeconfig is from that time too.
	beforeMove string
	kubeconfig []byte
}

func (c *cluster) newCustomerJourney(t *testing.T) *customerJourney {
	entry := c.classEntry(t)
	j := &customerJourney{t: t, dir: t.TempDir(), previous: c.newTenant(t), current: c.newTenant(t)}
	j.createClass(entry)
	for _, etcd := range []*tenant{j.previous, j.current} {
		etcd.installEtcd(chartValues{
			"replicas": 1, "size": "512Mi", "allowDowntime": true,
			"certificates": chartValues{"privateKey": chartValues{"algorithm": "ECDSA", "size": 256}},
		})
	}
	customer := c.newTenant(t)
	t.Cleanup(customer.remove)
	customer.dataStore = j.previous.namespace

	j.prod = customer.startNamedControlPlane("prod")
	j.neighbour = j.current.startNamedControlPlane("neighbour")
	j.stopped = customer.createControlPlane(atZeroReplicas(t, customer.newControlPlane("prod2", lenientProbes)))
	j.stoppedKey = "/" + j.stopped.schema() + "/secrets/default/password"
	j.previous.put(j.stoppedKey, neighbourMarker)
	j.neighbour.set("shop", "settings", neighbourMarker)
	j.prod.set("shop", "settings", "before the move")
	j.prod.put("note", "of the customer")
	j.previous.awaitAuthentication()
	for _, etcd := range []*tenant{j.previous, j.current} {
		etcd.planWithChangeLogIn(j.class)
	}
	j.previous.awaitBaseOtherThan("")
	j.current.awaitBaseOtherThan("")
	return j
}

// createClass copies the suite's BackupClass and its strategy, and gives the copy the key bucket-key.txt.
func (j *customerJourney) createClass(entry backupsv1alpha1.BackupClassStrategy) {
	t, c := j.t, j.current.cluster
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(j.dir, "bucket-key.txt"), []byte(key.String()), 0o600))

	original := &strategyv1alpha1.Etcd{}
	require.NoError(t, c.Get(t.Context(), client.ObjectKey{Name: entry.StrategyRef.Name}, original))
	j.class = j.current.namespace
	c.createUntilEnd(t, &strategyv1alpha1.Etcd{
		Name: j.class, Spec: original.Spec,
		Annotations: map[string]string{"cozy-etcd.io/secrets-recipients": key.Recipient().String()},
	})
	entry.StrategyRef.Name = j.class
	class := &backupsv1alpha1.BackupClass{Name: j.class}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{entry}
	c.createUntilEnd(t, class)
}

// guide returns the blocks under a heading of the guide.
func (j *customerJourney) guide(heading string) []string {
	return commands(j.t, "docs/guides/customers.md", heading)
}

// shellFor returns a shell in which the guide's tenant-a is the namespace of an etcd.
func (j *customerJourney) shellFor(etcd *tenant) *shell {
	sh := etcd.newShell()
	sh.dir = j.dir
	sh.replacements = append(sh.replacements,
		"tenant-b", j.current.namespace, "acme", j.prod.namespace, "etcd-s3", j.class, "nightly", "logged")
	return sh
}

// findCommand returns the first line of the output that is a command with these words after kubectl.
func (j *customerJourney) findCommand(output, words string) string {
	j.t.Helper()
	match := regexp.MustCompile(`(?m)^ +(kubectl .*\b` + words + `\b.*)`).FindStringSubmatch(output)
	require.NotNil(j.t, match, "no command has %q in:\n%s", words, output)
	return match[1]
}

// refused runs a command that must fail, and returns its output.
func (j *customerJourney) refused(sh *shell, command string) string {
	j.t.Helper()
	output, err := sh.try(command)
	require.Error(j.t, err)
	return output
}

func (j *customerJourney) move() {
	j.prod.set("shop", "prices", "only in the log")
	j.prod.call("the marker", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		marker := &corev1.Secret{Name: customerMarker, StringData: map[string]string{"password": customerMarker}}
		return created(core.Secrets("shop").Create(ctx, marker, metav1.CreateOptions{}))
	})
	quietMoment()
	j.prod.call("the deletion", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		return client.IgnoreNotFound(core.ConfigMaps("shop").Delete(ctx, "prices", metav1.DeleteOptions{}))
	})
	j.beforeMove = quietMoment()
	j.kubeconfig = j.prod.kubeconfig()

	object := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: j.prod.meta(j.prod.name)}
	j.prod.patch(object, fmt.Sprintf(`{"spec":{"dataStore":%q}}`, j.current.namespace))
	j.prod.dataStore = j.current.namespace
	eventually(j.t, "the move", func(ctx context.Context) error {
		err := j.prod.Get(ctx, j.prod.key(j.prod.name), object)
		return errors.Join(err, unless(object.Status.Storage.DataStoreName == j.current.namespace, "it has not ended"))
	})
	j.prod.set("shop", "settings", "after the move") // Kamaji refuses writes until the API server uses the new etcd.
	j.current.awaitAuthentication()

	status, _ := j.shellFor(j.previous).try("kubectl cozy-etcd status -n tenant-a")
	require.Contains(j.t, status, "/"+j.prod.schema()+"/")
	j.previous.completedBackup() // It has the keys that Kamaji has left.
}

// undelete starts on the current etcd, whose advice leads to the previous one.
func (j *customerJourney) undelete() {
	sh := j.shellFor(j.current)
	advice := j.refused(sh, "kubectl cozy-etcd undelete configmap/prices -N shop -n tenant-a --control-plane acme/prod")
	history := j.findCommand(advice, "history")
	eventually(j.t, "the deletion to be in the change log", func(context.Context) error {
		advice = sh.paste(history)
		return unless(regexp.MustCompile(`cozy-etcd export`).MatchString(advice), "it is not")
	})
	j.followThroughImport(sh, advice, "undelete")

	shop := j.prod.contents("shop")
	require.Contains(j.t, shop["ConfigMap prices"], "only in the log")
	require.Contains(j.t, shop["ConfigMap settings"], "after the move")
}

// followThroughImport runs the export, the import and the last command of the plugin's advice.
func (j *customerJourney) followThroughImport(sh *shell, advice, last string) {
	imported := sh.paste(j.findCommand(advice, "export"), j.findCommand(advice, "import"))
	backup := regexp.MustCompile(`cozy-etcd restore (\S+)`).FindStringSubmatch(imported)
	require.NotNil(j.t, backup, imported)
	sh.paste(regexp.MustCompile(`\bBACKUP\b`).ReplaceAllString(j.findCommand(advice, last), backup[1]))
}

// rollBack follows the guide. A restore to that time must lead to the same export on either etcd.
func (j *customerJourney) rollBack() {
	for _, etcd := range []*tenant{j.previous, j.current} {
		advice := j.refused(j.shellFor(etcd), "kubectl cozy-etcd restore -n tenant-a --control-plane acme/prod --to "+j.beforeMove)
		require.Contains(j.t, j.findCommand(advice, "export"), j.previous.namespace)
	}

	sh := j.shellFor(j.previous)
	sh.variables["TIME"] = j.beforeMove
	imported := sh.paste(j.guide("Restore to before a move")...)
	j.shellFor(j.current).paste(j.findCommand(imported, "restore"), j.findCommand(imported, "annotate"))

	shop := j.prod.contents("shop")
	require.Contains(j.t, shop["ConfigMap settings"], "before the move")
	require.NotContains(j.t, shop, "ConfigMap prices")
}

func (j *customerJourney) returnFromFile() {
	sh := j.shellFor(j.current)
	j.prod.set("shop", "settings", "before the export")
	shop := j.prod.contents("shop")
	sh.paste(j.guide("Export a control plane")...)
	exported, err := os.ReadFile(filepath.Join(j.dir, "prod.db"))
	require.NoError(j.t, err)
	require.True(j.t, bytes.Contains(exported, []byte(customerMarker)))
	require.False(j.t, bytes.Contains(exported, []byte(j.neighbour.schema())))
	j.deleteControlPlane()

	imported := sh.paste(j.guide("From an exported file")...)
	sh.paste(j.findCommand(imported, "restore"))
	j.startAndRequire(shop)
}

func (j *customerJourney) returnFromLog() {
	sh := j.shellFor(j.current)
	j.prod.set("shop", "settings", "before the deletion")
	shop := j.prod.contents("shop")
	quietMoment()
	j.deleteControlPlane()

	steps := j.guide("From the etcd's Backups")
	for name, value := range j.current.credentials().Data {
		sh.variables[name] = string(value)
	}
	sh.paste(steps[0])
	j.prod.createControlPlane(atZeroReplicas(j.t, j.prod.newControlPlane(j.prod.name, lenientProbes)))
	refusal := j.refused(sh, steps[1])
	moment := regexp.MustCompile(`deleted after (\S+Z)`).FindStringSubmatch(refusal)
	require.NotNil(j.t, moment, refusal)
	sh.variables["TIME"] = moment[1]
	sh.paste(steps[2])
	j.startAndRequire(shop)
}

// deleteControlPlane also waits until the garbage collector has deleted its Pods and Secrets.
func (j *customerJourney) deleteControlPlane() {
	j.shellFor(j.current).paste(
		"kubectl -n acme delete tenantcontrolplane prod",
		"kubectl -n acme wait --for=delete --timeout=5m pods,secrets,services -l kamaji.clastix.io/name=prod")
}

// startAndRequire starts the control plane. It must have these objects in shop, and accept its first kubeconfig.
func (j *customerJourney) startAndRequire(shop map[string]string) {
	j.shellFor(j.current).paste(j.guide("Start it")...)
	require.Equal(j.t, shop, j.prod.contents("shop"))
	require.Equal(j.t, "of the customer", j.prod.getWith(j.kubeconfig, "note"))
}

func atZeroReplicas(t *testing.T, object *unstructured.Unstructured) *unstructured.Unstructured {
	require.NoError(t, unstructured.SetNestedField(object.Object, int64(0), "spec", "controlPlane", "deployment", "replicas"))
	return object
}
