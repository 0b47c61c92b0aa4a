package cluster

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	cozystackPage = "docs/guides/cozystack.md"
	guideTenant   = "guide"
)

// TestCozystackGuide pastes the blocks of the guide for Cozystack in their order, as an administrator. The controller is
// already installed, so the test does not apply the Package, and only requires its values.
func TestCozystackGuide(t *testing.T) {
	c := connect(t)
	root := c.cozyRoot(t)
	needPrograms(t, "jq")
	strategy := root.requirePackageValues()
	t.Cleanup(func() { root.removeGuideTenant() })

	steps := []struct {
		name string
		run  func(guideReader)
	}{
		{"bucket", func(g guideReader) { g.provideBucket(strategy) }},
		{"default-plan", guideReader.seeThatAllIsProtected},
		{"own-plan", guideReader.replaceDefaultPlan},
		{"restore", guideReader.restoreEachScope},
		{"named-backup", guideReader.restoreByName},
		{"deleted", guideReader.bringBackDeleted},
		{"disks", guideReader.addDisks},
	}
	for _, step := range steps {
		if !t.Run(step.name, func(t *testing.T) { step.run(newGuideReader(c.cozyRoot(t))) }) {
			return
		}
	}
}

// guideReader has the guide's application prod, and a shell at the root of the checkout.
type guideReader struct {
	ownApplication
	sh *shell
}

// newGuideReader creates whatever is missing, but no Plan, and waits until the application is protected.
func newGuideReader(root *tenant) guideReader {
	plane := root.createCozyTenant(guideTenant, map[string]any{}).createCozyApplication("prod", 1)
	g := guideReader{ownApplication: ownApplication{pluginUser: plane.newPlugin(), plane: plane}, sh: plane.newShell()}
	g.sh.dir = checkout
	g.sh.input = g.key("prod").String() + "\n"
	g.awaitProtected()
	return g
}

// requirePackageValues compares the installation with the values of the example's Package. It returns the strategy.
func (tn *tenant) requirePackageValues() *strategyv1alpha1.Etcd {
	objects, err := harness.Example(checkout, "cozystack", "package.yaml")
	require.NoError(tn.t, err)
	value := func(path ...string) any {
		path = append([]string{"spec", "components", "etcd-controller", "values"}, path...)
		field, found, err := unstructured.NestedFieldNoCopy(objects[len(objects)-1].Object, path...)
		require.NoError(tn.t, err)
		require.True(tn.t, found, "the Package lacks %v", path)
		return field
	}
	const remedy = "install the controller with the values of examples/cozystack/package.yaml"

	className := fmt.Sprint(value("controller", "defaultPlanClass"))
	require.Contains(tn.t, tn.controller().Spec.Template.Spec.Containers[0].Args, "--default-plan-class="+className, remedy)

	class := &backupsv1alpha1.BackupClass{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), client.ObjectKey{Name: className}, class), remedy)
	entry := class.Spec.Strategies[0]
	require.Equal(tn.t, value("backupClass", "strategy"), entry.StrategyRef.Name, remedy)
	for name, want := range value("backupClass", "parameters").(map[string]any) {
		require.Equal(tn.t, want, entry.Parameters[name], "%s: %s", name, remedy)
	}

	strategy := &strategyv1alpha1.Etcd{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), client.ObjectKey{Name: entry.StrategyRef.Name}, strategy))
	return strategy
}

// removeGuideTenant first opts the namespace out, or the default Plan would return after each deletion.
func (tn *tenant) removeGuideTenant() {
	isKept := tn.t.Failed() && setting("KEEP", "") != ""
	if !isKept {
		optOut := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"cozy-etcd.io/allow-unprotected":"true"}}}`))
		namespace := &corev1.Namespace{Name: tn.cozyChild(guideTenant).namespace}
		require.NoError(tn.t, client.IgnoreNotFound(tn.Patch(context.Background(), namespace, optOut)))
	}
	tn.removeCozyTenant(guideTenant, "prod")
}

// provideBucket must not change the installed store. So it creates the Secret in another namespace, and applies the
// strategy in a dry run.
func (g guideReader) provideBucket(installed *strategyv1alpha1.Etcd) {
	t := g.t
	needPrograms(t, "age-keygen")
	blocks := commands(t, cozystackPage, "Use a dedicated bucket")
	require.Len(t, blocks, 2)

	namespace := &corev1.Namespace{Name: "cozy-etcd-guide"}
	t.Cleanup(func() {
		require.NoError(t, client.IgnoreNotFound(g.Delete(context.Background(), namespace)))
		g.awaitGone(namespace)
	})
	g.sh.replacements = append(g.sh.replacements, "cozy-etcd-system", namespace.Name, "kubectl apply", "kubectl apply --dry-run=server")
	require.Contains(t, g.sh.paste(blocks[1]), "/"+installed.Name+" ")

	g.sh.dir = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(g.sh.dir, "FILE"), []byte("secret"), 0o600))
	g.sh.paste(blocks[0])

	keysIn := func(namespace string) []string {
		secret := &corev1.Secret{}
		key := client.ObjectKey{Namespace: namespace, Name: installed.Annotations["cozy-etcd.io/private-store"]}
		require.NoError(t, g.Get(t.Context(), key, secret))
		return slices.Sorted(maps.Keys(secret.Data))
	}
	require.Equal(t, keysIn(g.controller().Namespace), keysIn(namespace.Name), "the guide's Secret must have the keys of one that works")
}

// seeThatAllIsProtected repeats the commands while they exit with 3, because they also judge all other etcds.
func (g guideReader) seeThatAllIsProtected() {
	blocks := commands(g.t, cozystackPage, "See that all is protected")
	var output string
	poll.Until(g.t, func() (err error) {
		output, err = g.sh.try(blocks...)
		return err
	}, patience, 10*time.Second)
	require.Regexp(g.t, g.namespace+` +kubernetes-prod-etcd +Healthy .* Protected`, output)
}

func (g guideReader) replaceDefaultPlan() {
	g.sh.paste(commands(g.t, cozystackPage, "Protect a cluster")...)

	g.awaitGone(&backupsv1alpha1.Plan{ObjectMeta: g.meta("cozy-etcd-default-" + g.etcdName())})
	require.NoError(g.t, g.Get(g.t.Context(), g.key("prod-etcd"), &backupsv1alpha1.Plan{}))
	g.seeThatAllIsProtected()
}

// restoreEachScope causes the damage that each of the four commands repairs. Each has a prompt, so they are pasted singly.
func (g guideReader) restoreEachScope() {
	t := g.t
	lines := slices.Collect(strings.Lines(commands(t, cozystackPage, "Restore")[0]))
	require.Len(t, lines, 4)
	clients, done, err := g.plane.connect(t.Context())
	require.NoError(t, err)
	defer done()
	shop := stage.Shop{T: t, Interface: clients}
	shop.Create()
	g.setColor("blue")

	shop.Delete()
	g.sh.paste(lines[0])
	require.Equal(t, "blue", g.color())

	// Deletions that are at most a minute apart count as one accident.
	time.Sleep(time.Minute)
	require.NoError(t, clients.CoreV1().ConfigMaps("shop").Delete(t.Context(), "settings", metav1.DeleteOptions{}))
	g.sh.paste(lines[1])
	require.Equal(t, "blue", g.color())

	g.plane.put("note", "before")
	g.sh.replacements = append(g.sh.replacements, `"10m ago"`, quietMoment())
	g.setColor("red")
	g.plane.put("note", "after")
	g.sh.paste(lines[2])
	require.Equal(t, []string{"blue", "after"}, []string{g.color(), g.plane.get("note")})

	g.setColor("red")
	g.sh.paste(lines[3])
	require.Equal(t, []string{"blue", "before"}, []string{g.color(), g.plane.get("note")})
}

func (g guideReader) setColor(color string) {
	g.plane.call("a write to shop/settings", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		settings := corev1apply.ConfigMap("settings", "shop").WithData(map[string]string{"color": color})
		_, err := core.ConfigMaps("shop").Apply(ctx, settings, metav1.ApplyOptions{FieldManager: "test-cluster", Force: true})
		return err
	})
}

func (g guideReader) color() (color string) {
	g.plane.call("a read of shop/settings", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		settings, err := core.ConfigMaps("shop").Get(ctx, "settings", metav1.GetOptions{})
		if err == nil {
			color = settings.Data["color"]
		}
		return client.IgnoreNotFound(err)
	})
	return color
}

func (g guideReader) restoreByName() {
	lines := slices.Collect(strings.Lines(commands(g.t, cozystackPage, "Restore")[1]))
	require.Len(g.t, lines, 2)

	g.plane.put("note", "before the upgrade")
	g.sh.paste(lines[0])
	g.plane.put("note", "after the upgrade")
	g.sh.paste(lines[1])
	require.Equal(g.t, "before the upgrade", g.plane.get("note"))
}

// bringBackDeleted compares the output of status with the page, and pastes the command that status prints.
func (g guideReader) bringBackDeleted() {
	t := g.t
	session := codeBlocks(t, section(readPage(t, cozystackPage), "Bring back a deleted application"), "console")[0]
	status, shown, found := strings.Cut(strings.TrimPrefix(session, "$ "), "\n…\n")
	require.True(t, found)

	credentials := g.plane.issueCredentials()
	g.plane.put("note", "the last write")
	begun := time.Now()
	g.deleteCozyApp("Kubernetes", "prod")
	g.awaitLastBackup(begun)

	output := g.sh.paste(status)
	require.Contains(t, withoutNumbers(strings.ReplaceAll(output, g.namespace, "tenant-a")), withoutNumbers(shown))
	g.sh.paste(regexp.MustCompile(`kubectl cozy-etcd restore .*`).FindString(output))

	require.Equal(t, "the last write", g.plane.get("note"))
	g.plane.requireAccepts(credentials)
	g.awaitCozyRelease(g.plane.name)
	g.awaitProtected()
}

// addDisks requires that the second Plan leaves the protection as it is. Its first run is not due during the test.
func (g guideReader) addDisks() {
	g.sh.paste(commands(g.t, cozystackPage, "Add the disks")...)

	plan := &backupsv1alpha1.Plan{}
	require.NoError(g.t, g.Get(g.t.Context(), g.key("prod-disks"), plan))
	require.NoError(g.t, g.Get(g.t.Context(), client.ObjectKey{Name: plan.Spec.BackupClassName}, &backupsv1alpha1.BackupClass{}))
	g.seeThatAllIsProtected()
}
