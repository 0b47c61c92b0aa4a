// Package install decides how a lost etcd is installed again, and with which values. It only reads.
package install

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

// Planner has the flags that the installations of all etcds depend on.
type Planner struct {
	// Flags are kubectl's connection flags.
	Flags *genericclioptions.ConfigFlags
	// These are the values of --chart, --chart-version and --full.
	Chart        string
	ChartVersion string
	Full         bool
	// SourceTrusted means that tenants cannot write the source.
	SourceTrusted bool
}

// Request is an etcd that needs its release.
type Request struct {
	LostEtcd
	Observed
	// Cluster is its current EtcdCluster, or nil.
	Cluster *unstructured.Unstructured
	HasData bool
	// HasTenants means that Cozystack made its namespaces.
	HasTenants bool
	// SoleDataStores has the DataStore of each stored control plane that used only one.
	SoleDataStores []string
}

// Installer says how an etcd gets its release: in one of three ways. The zero value means that it is installed.
type Installer struct {
	// Description is the installer's text in the plan.
	Description string

	HelmRelease *unstructured.Unstructured
	Helm        *HelmCommand
	Application *installApplication
}

// HelmCommand is a call of the helm program, which reads the values from stdin.
type HelmCommand struct {
	Program string
	Args    []string
	Values  []byte
}

// installApplication has the stored values of an Etcd application of Cozystack, and those that replace them.
type installApplication struct {
	Stored    []byte
	Overrides map[string]any
}

// Plan decides how the etcd is installed. An error refuses the etcd.
func (p Planner) Plan(e Request) (Installer, error) {
	installed, err := p.isInstalled(e)
	if err != nil || installed {
		return Installer{}, err
	}

	if err := e.checkNotPartOfRelease(); err != nil {
		return Installer{}, err
	}
	if p.Full && e.HasTenants {
		return p.planEtcdApplication(e)
	}
	if e.OfCozystack() && p.Chart == "" {
		return Installer{}, e.errCozystackMustInstall()
	}

	refusal := "it is not installed. Install it yourself, or name its chart with --chart"
	if e.Document.HelmRelease != nil {
		problem := cmp.Or(p.helmReleaseProblem(e.LostEtcd), e.missingPrerequisite)
		if problem == "" {
			return p.planFlux(e)
		}
		refusal += ". Its HelmRelease is not created, because " + problem
	}

	if e.Document.Release == nil {
		return Installer{}, errors.New("it is not installed, and its release's values are not available: " +
			"install it yourself, and run this command again")
	}
	if p.Chart == "" {
		return Installer{}, errors.New(refusal)
	}
	return p.planHelm(e)
}

// isInstalled reports whether the etcd exists, or Flux, Helm or the GitOps controller is responsible for creating it.
func (p Planner) isInstalled(e Request) (bool, error) {
	if e.hasHelmRelease || slices.Contains(e.helmStatuses, helm.StatusDeployed) {
		return true, nil
	}
	if slices.Contains(e.helmStatuses, helm.StatusPendingInstall) {
		return false, fmt.Errorf("a helm install of it has not finished. "+
			"If it was killed, remove it with: helm uninstall %s -n %s", e.Name.Name, e.Name.Namespace)
	}
	// A failed install is repeated, even if it has left an empty cluster. Uninstalling it keeps that cluster.
	canInstallAgain := p.Chart != "" && !e.HasData
	uninstalled := e.Cluster != nil && e.Cluster.GetAnnotations()[helm.AnnotationReleaseName] != "" &&
		len(e.helmStatuses) == 0 && !e.hasGitOpsEtcd
	if canInstallAgain && (uninstalled || slices.Contains(e.helmStatuses, helm.StatusFailed)) {
		return false, nil
	}
	return e.Cluster != nil || e.hasGitOpsEtcd, nil
}

// checkNotPartOfRelease refuses an etcd that Cozystack creates only together with its control plane.
func (e LostEtcd) checkNotPartOfRelease() error {
	release := e.Document.HelmRelease
	installedAlone := e.Document.Release != nil && e.Document.Release.Name == e.Name.Name
	application := cozystack.ApplicationOfEtcdName(e.Name.Name)
	switch {
	case application != "" && !installedAlone:
		return fmt.Errorf("it is part of Kubernetes application %s, whose keys or values are not available. "+
			"If you have a private key for them, pass --identity. Otherwise create that application, and run this command again",
			application)
	case release != nil && release.Name == cozystack.ComputePlaneRelease:
		parent, name := tenancy.TenantOf(e.Name.Namespace)
		return fmt.Errorf("it is part of a Tenant's compute plane. Run 'import --identity FILE -n %s' on the same source, "+
			"set computeplane: true in Tenant %s of namespace %s, and run this command again", e.Name.Namespace, name, parent)
	}
	return nil
}

// errCozystackMustInstall tells the user how to make Cozystack install the etcd, and with which sizes.
func (e LostEtcd) errCozystackMustInstall() error {
	sizeAdvice := ""
	if sizes := lostSizes(e.ClusterSpec); len(sizes) > 0 {
		sizeAdvice = ". Cozystack installs it with default values, and the lost one had " + strings.Join(sizes, ", ") +
			": set size and resources.memory in its Etcd application. " + memoryAdvice
	}
	return fmt.Errorf("it was installed by Cozystack, which must do so again. %s, and run this command again%s",
		cozystackTenantAdvice(e.Name.Namespace), sizeAdvice)
}

// cozystackTenantAdvice says which Tenant to edit to get an etcd into a namespace.
func cozystackTenantAdvice(namespace string) string {
	parent, name := tenancy.TenantOf(namespace)
	return fmt.Sprintf("Set etcd: true in Tenant %s of namespace %s", name, parent)
}

// planEtcdApplication plans to install the etcd through Cozystack's API.
func (p Planner) planEtcdApplication(e Request) (Installer, error) {
	if !e.IsEtcdModule() {
		return Installer{}, errors.New("it was not the Etcd application of its Tenant: " +
			"install it yourself, and run this command again")
	}
	stored := state.ValuesOf(e.Document.HelmRelease)
	checked, err := p.valuesFor(e, stored)
	if err != nil {
		return Installer{}, err
	}
	return Installer{
		Description: "create its Etcd application",
		Application: &installApplication{Stored: stored, Overrides: checked},
	}, nil
}
