package check

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
)

// parallelRequests limits the concurrent requests of a check that needs many.
const parallelRequests = 8

// errUnused is returned by the check of a feature that is not configured. Such a check is left out of the output.
var errUnused = errors.New("the feature is not used")

// checker runs the checks, and holds what several of them read.
type checker struct {
	client.Client
	now time.Time
	// allEtcds returns the assessed etcds. It reads them only once.
	allEtcds func() ([]*fleet.Etcd, error)
	// omitted lists what the assessments leave out because the user lacks RBAC permissions.
	omitted *command.Omissions
	// controller returns the controller's Deployment, or nil. It reads the Deployment only once.
	controller func() (*appsv1.Deployment, error)
	// impersonate is needed for the dry runs of checkRestores.
	impersonate impersonator
	// namespace is the one that is checked. It is empty for all.
	namespace string
	// stores opens private stores as the flags say.
	stores importer.Source
	// entries are those of the BackupClasses for etcds, by the class's name. checkStore sets them.
	entries map[string]classEntry
}

// newChecker returns a checker for the etcds of a namespace, or of all namespaces if namespace is empty.
func newChecker(ctx context.Context, c client.Client, source fleet.Source, namespace string) *checker {
	omitted := &command.Omissions{}
	loadEtcds := func() ([]*fleet.Etcd, error) {
		etcds, err := source.Load(ctx, namespace, omitted)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(etcds, fleet.IsIncomplete) {
			return nil, missingPermission(omitted.List()[0].Permission)
		}
		return etcds, nil
	}
	findController := func() (*appsv1.Deployment, error) {
		return findDeployment(ctx, c, controllerName)
	}

	return &checker{
		Client:     c,
		now:        source.Now,
		allEtcds:   sync.OnceValues(loadEtcds),
		omitted:    omitted,
		namespace:  namespace,
		controller: sync.OnceValues(findController),
	}
}

// etcds returns the etcds to check. Those that were deleted with their Kubernetes application need nothing.
func (c *checker) etcds() ([]*fleet.Etcd, error) {
	all, err := c.allEtcds()
	return slices.DeleteFunc(slices.Clone(all), func(e *fleet.Etcd) bool { return e.Health == protectionv1alpha1.Deleted }), err
}

// requireController returns the controller's Deployment. If there is none, it returns an error that skips the check.
func (c *checker) requireController() (*appsv1.Deployment, error) {
	controller, err := c.controller()
	if controller == nil && err == nil {
		return nil, skipError("needs the controller's Deployment")
	}
	return controller, err
}

// run makes all checks, and returns their results in the order of the output.
func (c *checker) run(ctx context.Context) []result {
	checks := []struct {
		name string
		run  func(context.Context, *result) error
	}{
		{name: "CRDs", run: c.checkCRDs},
		{name: "Controller", run: c.checkController},
		{name: "Operator", run: c.checkOperator},
		{name: "Policies", run: c.checkPolicies},
		{name: "RBAC", run: c.checkRBAC},
		{name: "Network", run: c.checkNetwork},
		{name: "Store", run: c.checkStore},
		{name: "PrivateStore", run: c.checkPrivateStores},
		{name: "StoreCA", run: c.checkStoreCA},
		{name: "ControlPlaneKeys", run: c.checkControlPlaneKeys},
		{name: "DataStores", run: c.checkDataStores},
		{name: "Drivers", run: c.checkDrivers},
		{name: "Health", run: c.checkHealth},
		{name: "Versions", run: c.checkVersions},
		{name: "Isolation", run: c.checkIsolation},
		{name: "Plans", run: c.checkPlans},
		{name: rowRestores, run: c.checkRestores},
		{name: "Autoscalers", run: c.checkAutoscalers},
		{name: "Mirrors", run: c.checkMirrors},
		{name: "ChangeLogs", run: c.checkChangeLogs},
		{name: "Deleted", run: c.checkDeletedApplications},
	}

	var results []result
	for _, check := range checks {
		r := result{Name: check.name}
		err := check.run(ctx, &r)
		if errors.Is(err, errUnused) {
			continue
		}
		r.conclude(err)
		results = append(results, r)
	}
	return results
}
