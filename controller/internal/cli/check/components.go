package check

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const upgradeChart = "Install or upgrade the chart etcd-controller"

// crdGroup lists the kinds that the installation needs from one API group.
type crdGroup struct {
	version schema.GroupVersion
	kinds   []string
	// optional means that a missing kind is only a warning.
	optional bool
	remedy   string
}

var crdGroups = []crdGroup{
	{
		version: backupsv1alpha1.GroupVersion,
		kinds:   []string{"BackupClass", "BackupJob", "Backup", "RestoreJob", "Plan"},
		remedy:  upgradeChart + " with crds.install=true",
	},
	{
		version: strategyv1alpha1.GroupVersion,
		kinds:   []string{strategyv1alpha1.EtcdKind},
		remedy:  upgradeChart + " with crds.install=true",
	},
	{
		version: etcdv1alpha2.GroupVersion,
		kinds:   []string{"EtcdCluster", "EtcdMember", "EtcdSnapshot"},
		remedy:  "Install the etcd-operator",
	},
	{
		version:  opsv1alpha1.GroupVersion,
		kinds:    []string{"EtcdOpsRequest"},
		optional: true,
		remedy:   upgradeChart + " with crds.ops=true to get rolling updates",
	},
	{
		version:  protectionv1alpha1.GroupVersion,
		kinds:    []string{"EtcdProtection", "KubernetesProtection"},
		optional: true,
		remedy:   upgradeChart + " with crds.ops=true to let tenants see their health and protection",
	},
}

// checkCRDs checks that the API server serves the kinds in crdGroups.
func (c *checker) checkCRDs(_ context.Context, r *result) error {
	served := 0
	for _, group := range crdGroups {
		missing, err := c.missingKinds(group)
		if err != nil {
			return err
		}
		served += len(group.kinds) - len(missing)
		if len(missing) == 0 {
			continue
		}

		finding := fmt.Sprintf("Missing in %s: %s. %s.", group.version, strings.Join(missing, ", "), group.remedy)
		if group.optional {
			r.Warnings = append(r.Warnings, finding)
		} else {
			r.Failures = append(r.Failures, finding)
		}
	}
	r.Summary = text.Count(served, "kind") + " are served"
	return nil
}

func (c *checker) missingKinds(group crdGroup) ([]string, error) {
	var missing []string
	for _, kind := range group.kinds {
		_, err := c.RESTMapper().RESTMapping(group.version.WithKind(kind).GroupKind(), group.version.Version)
		if meta.IsNoMatchError(err) {
			missing = append(missing, kind)
		} else if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// checkController checks that the controller is installed and available, and reports its version.
func (c *checker) checkController(ctx context.Context, r *result) error {
	controller, err := c.controller()
	if err != nil {
		return err
	}
	if controller == nil {
		r.failf("No Deployment has the label %s=%s. %s.", etcdv1alpha2.LabelName, controllerName, upgradeChart)
		return nil
	}
	checkAvailable(r, controller)

	runningVersion, err := controllerVersion(ctx, c, controller.Namespace, c.now)
	if err != nil {
		return err
	}
	// A label cannot hold the "+" of a version, so the chart writes "_" instead.
	chartVersion := strings.ReplaceAll(controller.Labels["app.kubernetes.io/version"], "_", "+")
	if chartVersion != "" && chartVersion != runningVersion {
		runningVersion += " (chart " + chartVersion + ")"
	}
	r.Summary = fmt.Sprintf("%s/%s, version %s, is available", controller.Namespace, controller.Name, runningVersion)
	return nil
}

// checkOperator checks that a supported etcd-operator is available, and that it can restore the version of each etcd.
func (c *checker) checkOperator(ctx context.Context, r *result) error {
	controller, err := c.controller()
	if err != nil {
		return err
	}
	operator, err := findOperator(ctx, c, controller)
	if err != nil {
		return err
	}
	if operator == nil {
		r.failf("The etcd-operator's Deployment was not found. " +
			"Install it, or set controller.operatorDeployment to its NAMESPACE/NAME.")
		return nil
	}
	checkAvailable(r, operator)
	tag := etcdoperator.ImageTag(operator)
	checkOperatorVersion(r, tag)

	minors, err := c.restorableMinors(ctx, controller, operator)
	if err != nil {
		return err
	}
	etcds, err := c.etcds()
	if err != nil {
		return err
	}
	minorList := strings.Join(minors, ", ")
	for _, e := range etcds {
		if e.Version != "" && !belongsToMinor(e.Version, minors) {
			r.failf("%s/%s runs etcd %s, but only %s can be restored. %s.",
				e.Namespace, e.Name, e.Version, minorList, remedies.MakeVersionRestorable)
		}
	}
	r.Summary = fmt.Sprintf("%s/%s, version %s, restores etcd %s", operator.Namespace, operator.Name, tag, minorList)
	return nil
}

func checkOperatorVersion(r *result, imageTag string) {
	oldest := etcdoperator.OldestSupported
	parsed, err := version.ParseSemantic(imageTag)
	if err != nil {
		r.warnf("The image tag %q is not a version. Make sure that it is v%s or later.", imageTag, oldest)
		return
	}
	if parsed.LessThan(oldest) {
		r.failf("Version %s is not supported. Upgrade the etcd-operator to v%s or later.", imageTag, oldest)
	}
}

// belongsToMinor reports whether a version such as 3.6.11 belongs to one of the minor versions, such as 3.6.
func belongsToMinor(etcdVersion string, minors []string) bool {
	return slices.ContainsFunc(minors, func(minor string) bool { return strings.HasPrefix(etcdVersion, minor+".") })
}

// restorableMinors returns the minor versions of etcd that the operator can restore. It gets the same answer as the
// controller, because it uses the controller's flags.
func (c *checker) restorableMinors(ctx context.Context, controller, operator *appsv1.Deployment) ([]string, error) {
	const flagDefault = "3.6"
	configured := cmp.Or(flagOf(controller, "operator-restore-minors"), flagDefault)
	capabilities := etcdoperator.Capabilities{
		Reader:        deps.Uncached{Reader: c},
		Mapper:        c.RESTMapper(),
		DefaultMinors: strings.Fields(strings.ReplaceAll(configured, ",", " ")),
	}
	// Only with this flag does the controller look at the operator's version. Otherwise it uses the configured minors.
	if flagOf(controller, "operator-deployment") != "" {
		capabilities.Deployment = client.ObjectKeyFromObject(operator)
	}
	return capabilities.RestorableMinors(ctx)
}
