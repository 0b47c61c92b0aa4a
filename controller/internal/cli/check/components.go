package check

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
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

// checkOperator checks that a supported etcd-operator is available.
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
	r.Summary = fmt.Sprintf("%s/%s, version %s, is available", operator.Namespace, operator.Name, tag)

	capabilities := etcdoperator.Capabilities{
		Reader:     deps.Uncached{Reader: c},
		Deployment: client.ObjectKeyFromObject(operator),
		Mapper:     c.RESTMapper(),
	}
	err = capabilities.CheckSupported(ctx)
	if fault.ReasonOf(err, "") == backupsv1alpha1.ReasonOperatorUnsupported {
		r.failf("Replace restores are refused, because %s.", err)
		return nil
	}
	if _, invalid := version.ParseSemantic(tag); invalid != nil {
		r.warnf("The image tag %q is not a version. Make sure that it is %s or later.", tag, etcdoperator.OldestSupported)
	}
	return err
}
