package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

// installer is how an etcd gets its release. The zero value means that the etcd is already installed.
type installer struct {
	// description is the installer's text in the plan.
	description string
	run         func(context.Context, *session) error
}

// planInstall decides whether Flux or helm installs the etcd, and refuses the etcd if neither can. The etcd must be
// installed before its restore, because only the release creates the certificates and the DataStore.
func (p *planner) planInstall(ctx context.Context, t *tenant) error {
	if !t.startsRestore() {
		return nil
	}

	installed, err := p.isInstalled(ctx, t)
	if err != nil {
		// The plan shows the warnings of a refused etcd too.
		t.warnIfSmaller()
		return err
	}
	if installed {
		t.warnIfSmaller()
		return nil
	}

	if p.full && t.hasTenants() {
		return p.planEtcdApplication(t)
	}
	if t.ofCozystack() && p.chart == "" {
		return t.errCozystackMustInstall()
	}

	refusal := "it is not installed. Install it yourself, or name its chart with --chart"
	if t.Document.HelmRelease != nil {
		problem, err := p.helmReleaseProblem(ctx, t)
		if err != nil {
			return err
		}
		if problem == "" {
			return p.planFlux(t)
		}
		refusal += ". Its HelmRelease is not created, because " + problem
	}

	if t.Document.Release == nil {
		return errors.New("it is not installed, and its release's values are not available: " +
			"install it yourself, and run this command again")
	}
	if p.chart == "" {
		return errors.New(refusal)
	}
	return p.planHelm(t)
}

// isInstalled reports whether the etcd exists, or Flux, Helm or the GitOps controller is responsible for creating it.
func (p *planner) isInstalled(ctx context.Context, t *tenant) (bool, error) {
	hasHelmRelease, err := p.getIfExists(ctx, t.helmReleaseKey(), fluxv2.WholeRelease())
	if err != nil {
		return false, err
	}
	if hasHelmRelease {
		return true, nil
	}

	statuses, err := p.helmStatuses(ctx, t)
	if err != nil {
		return false, err
	}
	if slices.Contains(statuses, helm.StatusDeployed) {
		return true, nil
	}
	if slices.Contains(statuses, helm.StatusPendingInstall) {
		return false, fmt.Errorf("a helm install of it has not finished. "+
			"If it was killed, remove it with: helm uninstall %s -n %s", t.name.Name, t.name.Namespace)
	}
	// A failed install is repeated, even if it has left an empty cluster.
	canInstallAgain := p.chart != "" && !t.hasData()
	if canInstallAgain && slices.Contains(statuses, helm.StatusFailed) {
		return false, nil
	}

	if t.cluster != nil {
		return true, nil
	}
	return p.getIfExists(ctx, t.name, &gitopsv1alpha1.Etcd{})
}

// helmReleaseKey identifies the etcd's HelmRelease. With spec.releaseName, its name can differ from the etcd's.
func (t *tenant) helmReleaseKey() client.ObjectKey {
	key := t.name
	if t.Document.HelmRelease != nil {
		key.Name = t.Document.HelmRelease.Name
	}
	return key
}

// ofCozystack reports whether the lost etcd was a Cozystack application.
func (t *tenant) ofCozystack() bool {
	release := t.Document.HelmRelease
	return release != nil && release.Labels[cozystack.LabelApplicationKind] != ""
}

// errCozystackMustInstall tells the user how to make Cozystack install the etcd, and with which sizes.
func (t *tenant) errCozystackMustInstall() error {
	sizeAdvice := ""
	if sizes := lostSizes(t.ClusterSpec); len(sizes) > 0 {
		sizeAdvice = ". Cozystack installs it with default values, and the lost one had " + strings.Join(sizes, ", ") +
			": set size and resources.memory in its Etcd application"
	}
	return fmt.Errorf("it was installed by Cozystack, which must do so again. %s, and run this command again%s",
		cozystackTenantAdvice(t.name.Namespace), sizeAdvice)
}

// cozystackTenantAdvice says which Tenant to edit to get an etcd into a namespace.
func cozystackTenantAdvice(namespace string) string {
	parent, name := tenancy.TenantOf(namespace)
	return fmt.Sprintf("Set etcd: true in Tenant %s of namespace %s", name, parent)
}

func (s *session) createNamespace(ctx context.Context, t *tenant) error {
	if t.namespaceExists {
		return nil
	}
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: t.name.Namespace}}
	if err := s.client.Create(ctx, namespace); err != nil {
		return client.IgnoreAlreadyExists(err)
	}
	s.reportf(t, "created the namespace")
	return nil
}

// install runs the planned installer, if there is one that has not run. It does not wait for the members.
func (s *session) install(ctx context.Context, t *tenant) error {
	if t.installer.run == nil {
		return nil
	}
	if err := t.installer.run(ctx, s); err != nil {
		return err
	}
	t.installer.run = nil
	s.reportf(t, "installed, and waiting for it to start")
	return nil
}
