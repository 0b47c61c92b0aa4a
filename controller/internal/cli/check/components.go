package check

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The label app.kubernetes.io/name of the two Deployments.
const (
	controllerName = "etcd-controller"
	operatorName   = "etcd-operator"
)

const upgradeChart = "Install or upgrade the chart etcd-controller"

func (c *checker) checkCRDs(_ context.Context, r *result) error {
	served := 0
	for _, group := range []struct {
		version schema.GroupVersion
		kinds   []string
		report  func(format string, args ...any)
		remedy  string
	}{
		{backupsv1alpha1.GroupVersion, []string{"BackupClass", "BackupJob", "Backup", "RestoreJob", "Plan"}, r.failf,
			upgradeChart + " with crds.install=true"},
		{strategyv1alpha1.GroupVersion, []string{strategyv1alpha1.EtcdKind}, r.failf, upgradeChart + " with crds.install=true"},
		{etcdv1alpha2.GroupVersion, []string{"EtcdCluster", "EtcdMember", "EtcdSnapshot"}, r.failf, "Install the etcd-operator"},
		{opsv1alpha1.GroupVersion, []string{"EtcdOpsRequest"}, r.warnf, upgradeChart + " with crds.ops=true to get rolling updates"},
		{protectionv1alpha1.GroupVersion, []string{"EtcdProtection", "KubernetesProtection"}, r.warnf,
			upgradeChart + " with crds.ops=true to let tenants see their health and protection"},
	} {
		var missing []string
		for _, kind := range group.kinds {
			switch _, err := c.RESTMapper().RESTMapping(group.version.WithKind(kind).GroupKind(), group.version.Version); {
			case meta.IsNoMatchError(err):
				missing = append(missing, kind)
			case err != nil:
				return err
			default:
				served++
			}
		}
		if len(missing) > 0 {
			group.report("Missing in %s: %s. %s.", group.version, strings.Join(missing, ", "), group.remedy)
		}
	}
	r.Summary = text.Count(served, "kind") + " are served"
	return nil
}

// findDeployment returns the Deployment with this name label, or nil. Any tenant can use the label, so of several it takes the oldest.
func findDeployment(ctx context.Context, r client.Reader, name string) (found *appsv1.Deployment, err error) {
	err = command.Each(ctx, r, &appsv1.DeploymentList{}, func(d *appsv1.Deployment) {
		if found == nil || d.CreationTimestamp.Before(&found.CreationTimestamp) {
			found = d.DeepCopy()
		}
	}, client.MatchingLabels{etcdv1alpha2.LabelName: name})
	return found, err
}

// flagOf returns the value of a flag in the form that the chart writes, or "". The Deployment may be nil.
func flagOf(controller *appsv1.Deployment, flag string) (value string) {
	if controller == nil {
		return ""
	}
	for _, container := range controller.Spec.Template.Spec.Containers {
		for _, arg := range container.Args {
			if v, found := strings.CutPrefix(arg, "--"+flag+"="); found {
				value = v
			}
		}
	}
	return value
}

// findOperator returns the Deployment that the controller is configured with, or else the one with the operator's label, or nil.
func findOperator(ctx context.Context, r client.Reader, controller *appsv1.Deployment) (*appsv1.Deployment, error) {
	namespace, name, configured := strings.Cut(flagOf(controller, "operator-deployment"), "/")
	if !configured {
		return findDeployment(ctx, r, operatorName)
	}
	d := &appsv1.Deployment{}
	if err := r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, d); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return d, nil
}

func checkAvailable(r *result, d *appsv1.Deployment) {
	if d.Status.AvailableReplicas == 0 {
		r.failf("Deployment %s/%s has no available replica. See: kubectl -n %[1]s describe deployment %[2]s", d.Namespace, d.Name)
	}
}

func (c *checker) checkController(ctx context.Context, r *result) error {
	d, err := c.controller()
	if err != nil {
		return err
	}
	if d == nil {
		r.failf("No Deployment has the label %s=%s. %s.", etcdv1alpha2.LabelName, controllerName, upgradeChart)
		return nil
	}
	checkAvailable(r, d)
	running, err := controllerVersion(ctx, c, d.Namespace, c.now)
	if err != nil {
		return err
	}
	// A label cannot hold the + of a version.
	chart := strings.ReplaceAll(d.Labels["app.kubernetes.io/version"], "_", "+")
	if chart != "" && chart != running {
		running += " (chart " + chart + ")"
	}
	r.Summary = fmt.Sprintf("%s/%s, version %s, is available", d.Namespace, d.Name, running)
	return nil
}

func (c *checker) checkOperator(ctx context.Context, r *result) error {
	controller, err := c.controller()
	if err != nil {
		return err
	}
	d, err := findOperator(ctx, c, controller)
	if err != nil {
		return err
	}
	if d == nil {
		r.failf("The etcd-operator's Deployment was not found. Install it, or set controller.operatorDeployment to its NAMESPACE/NAME.")
		return nil
	}
	checkAvailable(r, d)
	tag := etcdoperator.ImageTag(d)
	if v, err := version.ParseSemantic(tag); err != nil {
		r.warnf("The image tag %q is not a version. Make sure that it is v%s or later.", tag, etcdoperator.OldestSupported)
	} else if v.LessThan(etcdoperator.OldestSupported) {
		r.failf("Version %s is not supported. Upgrade the etcd-operator to v%s or later.", tag, etcdoperator.OldestSupported)
	}
	minors, err := c.restorableMinors(ctx, controller, d)
	if err != nil {
		return err
	}
	r.Summary = fmt.Sprintf("%s/%s, version %s, restores etcd %s", d.Namespace, d.Name, tag, strings.Join(minors, ", "))
	etcds, err := c.etcds()
	for _, e := range etcds {
		if e.Version != "" && !slices.ContainsFunc(minors, func(minor string) bool { return strings.HasPrefix(e.Version, minor+".") }) {
			r.failf("%s/%s runs etcd %s, but only %s can be restored. Change its version, or upgrade the etcd-operator and set "+
				"controller.operatorDeployment.", e.Namespace, e.Name, e.Version, strings.Join(minors, ", "))
		}
	}
	return err
}

// restorableMinors returns what the controller concludes from its flags.
func (c *checker) restorableMinors(ctx context.Context, controller, operator *appsv1.Deployment) ([]string, error) {
	minors := strings.Fields(strings.ReplaceAll(cmp.Or(flagOf(controller, "operator-restore-minors"), "3.6"), ",", " "))
	capabilities := etcdoperator.Capabilities{Reader: c, Mapper: c.RESTMapper(), DefaultMinors: minors}
	if flagOf(controller, "operator-deployment") != "" {
		capabilities.Deployment = client.ObjectKeyFromObject(operator)
	}
	return capabilities.RestorableMinors(ctx)
}

const policySuffix = ".cozy-etcd.io"

// policies maps the chart's admission policies to the action of their bindings. Those named etcd-takeover… can be disabled.
var policies = map[string]admissionv1.ValidationAction{
	"etcd-authority": admissionv1.Deny, "etcd-in-use": admissionv1.Deny, "etcd-versions": admissionv1.Deny,
	"etcd-restore-fence": admissionv1.Deny, "etcd-restore-credentials": admissionv1.Deny, "etcd-restore-pods": admissionv1.Deny,
	"etcd-restore-leases": admissionv1.Audit, "etcd-restorable-versions": admissionv1.Warn, "etcd-spelling": admissionv1.Warn,
	"etcd-volume-reader": admissionv1.Deny, "etcd-volume-reader-claims": admissionv1.Deny, "etcd-worker": admissionv1.Deny,
	"etcd-takeover": admissionv1.Deny, "etcd-takeover-restores": admissionv1.Deny, "etcd-takeover-snapshots": admissionv1.Deny,
	"etcd-takeover-classes": admissionv1.Deny, "etcd-restore-options": admissionv1.Deny,
}

// optionalPolicy reports whether the installed chart may be too old to have a policy. Only the policy etcd-takeover shows that it is not.
// The policy etcd-worker is missing if the workers are disabled.
func optionalPolicy(short string, currentChart bool) bool {
	return short == "etcd-spelling" || short == "etcd-worker" ||
		!currentChart && (short == "etcd-takeover-classes" || short == "etcd-restore-options")
}

func (c *checker) checkPolicies(ctx context.Context, r *result) error {
	exists, bound := map[string]bool{}, map[string][]admissionv1.ValidationAction{}
	conditions := map[string]string{}
	err := command.Each(ctx, c, &admissionv1.ValidatingAdmissionPolicyList{}, func(p *admissionv1.ValidatingAdmissionPolicy) {
		conditions[p.Name] = takeoverCondition(p)
		if exists[p.Name] = true; p.Name == "etcd-volume-reader"+policySuffix {
			c.checkReaderImage(ctx, r, p)
		}
	})
	if err != nil {
		return err
	}
	err = command.Each(ctx, c, &admissionv1.ValidatingAdmissionPolicyBindingList{}, func(b *admissionv1.ValidatingAdmissionPolicyBinding) {
		bound[b.Spec.PolicyName] = append(bound[b.Spec.PolicyName], b.Spec.ValidationActions...)
	})
	if err != nil {
		return err
	}
	takeover, err := c.needsTakeover(ctx)
	if err != nil {
		return err
	}
	count := 0
	for _, short := range slices.Sorted(maps.Keys(policies)) {
		name, remedy := short+policySuffix, upgradeChart
		if strings.HasPrefix(short, "etcd-takeover") {
			if !takeover && !exists[name] {
				continue
			}
			remedy += " with takeover.enabled=true, or stop Cozystack's built-in driver"
		}
		if !exists[name] && optionalPolicy(short, conditions[takeoverPolicy] != "") {
			continue
		}
		count++
		if !exists[name] {
			r.failf("ValidatingAdmissionPolicy %s is missing. %s.", name, remedy)
		} else if !slices.Contains(bound[name], policies[short]) {
			r.failf("ValidatingAdmissionPolicy %s has no binding with the action %s. %s.", name, policies[short], remedy)
		}
	}
	r.Summary = fmt.Sprintf("%d admission policies are installed and bound", count)
	return nil
}

// checkReaderImage fails if admission rewrites the image of volume readers to one that their policy does not list. A refused dry run
// shows no image, so that namespace is skipped.
func (c *checker) checkReaderImage(ctx context.Context, r *result, policy *admissionv1.ValidatingAdmissionPolicy) {
	var images []string
	i := slices.IndexFunc(policy.Spec.Variables, func(v admissionv1.Variable) bool { return v.Name == "images" })
	if i < 0 || json.Unmarshal([]byte(policy.Spec.Variables[i].Expression), &images) != nil || len(images) == 0 {
		return // an earlier chart has no such list
	}
	etcds, _ := c.etcds() // the check Health reports the error
	for _, e := range etcds {
		pod := volumereader.Probe(e.Namespace, images[0])
		if c.Create(ctx, pod, client.DryRunAll) != nil {
			continue
		}
		for _, container := range pod.Spec.Containers {
			if container.Name == volumereader.Container && !slices.Contains(images, container.Image) {
				r.failf("In namespace %s, admission rewrites the controller's image to %s, so a quorum recovery could not read volumes. "+
					"Add that repository to image.mirrors of the chart etcd-controller.", e.Namespace, container.Image)
				return
			}
		}
	}
}

// needsTakeover reports whether Cozystack's built-in driver is running. The controller then starts no job without the takeover policies.
func (c *checker) needsTakeover(ctx context.Context) (bool, error) {
	controller, err := c.controller()
	namespace := flagOf(controller, "stock-driver-namespace")
	if namespace == "" {
		return false, err
	}
	return driverRuns(ctx, c, namespace, c.now)
}
