package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	cmapi "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// exitFailed is the plugin's exit code for a negative result.
const exitFailed = 3

// TestVerdicts breaks etcds in ways that their objects do not show. The status must say so, and must be good again after the repair.
// It stops the operator and restarts the controller, so no other test runs beside it.
func TestVerdicts(t *testing.T) {
	c := connect(t)
	require.NoError(t, cmapi.AddToScheme(c.Scheme()))

	// A firewall rule names the addresses of the controller's Pods, so they must not be replaced while it is in force.
	var controllerPods sync.Mutex
	// These subtests mostly wait. Goroutines run all of them at once, which t.Parallel would limit to the number of cores.
	var needOperator sync.WaitGroup
	start := func(name string, test func(*testing.T)) {
		needOperator.Go(func() { t.Run(name, test) })
	}
	start("expired-certificate", func(t *testing.T) { testExpiredCertificate(t, c) })
	start("renewed-ca", func(t *testing.T) { testRenewedCA(t, c) })
	start("control-plane", func(t *testing.T) { testAdviceUnderControlPlane(t, c) })
	start("members", func(t *testing.T) { testAdviceOnMembers(t, c) })
	start("database-full", func(t *testing.T) { testAdviceOnFullDatabase(t, c) })
	start("minor-upgrade", func(t *testing.T) { testMinorUpgrade(t, c) })
	start("unreachable", func(t *testing.T) { testUnreachableMembers(t, c, &controllerPods) })
	start("shared-etcd", func(t *testing.T) { testSharedEtcd(t, c, &controllerPods) })
	t.Run("operator-stopped", func(t *testing.T) { testStoppedOperator(t, c, needOperator.Wait) })
	needOperator.Wait()
}

// installLight installs an etcd with ECDSA keys, which take much less CPU time to generate than the default ones.
func (c *cluster) installLight(t *testing.T, values map[string]any) *tenant {
	t.Helper()
	all := map[string]any{
		"certificates": map[string]any{"privateKey": map[string]any{"algorithm": "ECDSA", "size": 256}},
	}
	maps.Copy(all, values)
	return c.install(t, all)
}

// protect creates a Plan and its first Backup, and waits until nothing needs attention. Any later problem is then the test's doing.
func (p pluginUser) protect(planSettings ...string) {
	p.t.Helper()
	class := setting("BACKUP_CLASS", "etcd-s3")
	plan := stage.Plan(p.t, p, p.key(release), backupsv1alpha1.EtcdApplicationKind, class, planSettings...)
	p.mustSucceed(p.backUpFor(&corev1.LocalObjectReference{Name: plan.Name}))
	p.awaitAllWell()
}

// verdict returns an error unless an EtcdProtection says what is expected.
type verdict func(protectionv1alpha1.EtcdProtectionStatus) error

func hasHealth(accepted ...protectionv1alpha1.Health) verdict {
	return func(s protectionv1alpha1.EtcdProtectionStatus) error {
		return unless(slices.Contains(accepted, s.Health), "the health is not one of %v", accepted)
	}
}

func hasReady(want metav1.ConditionStatus) verdict {
	return func(s protectionv1alpha1.EtcdProtectionStatus) error {
		return unless(meta.IsStatusConditionPresentAndEqual(s.Conditions, "Ready", want), "Ready is not %s", want)
	}
}

func hasProblem(area protectionv1alpha1.Area, reason string) verdict {
	return func(s protectionv1alpha1.EtcdProtectionStatus) error {
		for _, problem := range s.Attention {
			if problem.Area == area && problem.Reason == reason {
				return nil
			}
		}
		return fmt.Errorf("there is no problem %s in the area %s", reason, area)
	}
}

func isProtected(s protectionv1alpha1.EtcdProtectionStatus) error {
	return unless(s.Protection == protectionv1alpha1.Protected, "it is not Protected")
}

func hasNoProblem(s protectionv1alpha1.EtcdProtectionStatus) error {
	return unless(len(s.Attention) == 0, "something needs attention")
}

// awaitVerdict waits until the EtcdProtection meets all expectations at once. It logs each verdict that it sees.
func (tn *tenant) awaitVerdict(expected ...verdict) {
	tn.t.Helper()
	began := time.Now()
	logged := ""
	eventually(tn.t, "the verdict", func(ctx context.Context) error {
		protection := &protectionv1alpha1.EtcdProtection{}
		if err := tn.Get(ctx, tn.key(release), protection); err != nil {
			return err
		}
		status := protection.Status
		summary := fmt.Sprintf("%s, %s, problems %+v", status.Health, status.Protection, status.Attention)
		if summary != logged {
			tn.t.Logf("after %s: %s", time.Since(began).Round(time.Second), summary)
			logged = summary
		}
		for _, check := range expected {
			if err := check(status); err != nil {
				return fmt.Errorf("%w: %s", err, summary)
			}
		}
		return nil
	})
}

// awaitAllWell waits until both the EtcdProtection and the plugin find nothing wrong.
func (p pluginUser) awaitAllWell() {
	p.t.Helper()
	p.awaitVerdict(hasHealth(protectionv1alpha1.Healthy), hasReady(metav1.ConditionTrue), hasNoProblem)
	p.awaitExit(0, "", "status")
}

// runForExit returns the plugin's exit code, and what it has printed.
func (p pluginUser) runForExit(args ...string) (code int, output string) {
	p.t.Helper()
	output, err := p.run(args...)
	if err == nil {
		return 0, output
	}
	var exit *exec.ExitError
	require.True(p.t, errors.As(err, &exit), "the plugin did not run: %v", err)
	return exit.ExitCode(), output + err.Error()
}

// requireExit runs the plugin once. A fault that the EtcdProtection already shows must need no second attempt.
func (p pluginUser) requireExit(want int, args ...string) {
	p.t.Helper()
	code, output := p.runForExit(args...)
	p.t.Logf("kubectl cozy-etcd %s\n%s", strings.Join(args, " "), output)
	require.Equal(p.t, want, code, "the exit code of %s", args[0])
}

// awaitExit repeats a command of the plugin until it ends with the code, and prints the reason if one is given.
func (p pluginUser) awaitExit(want int, reason string, args ...string) {
	p.t.Helper()
	command := strings.Join(args, " ")
	eventually(p.t, fmt.Sprintf("exit code %d from %s", want, command), func(context.Context) error {
		code, output := p.runForExit(args...)
		if code != want {
			return fmt.Errorf("the exit code is %d:\n%s", code, output)
		}
		if !strings.Contains(output, reason) {
			return fmt.Errorf("the output lacks %s:\n%s", reason, output)
		}
		p.t.Logf("kubectl cozy-etcd %s\n%s", command, output)
		return nil
	})
}
