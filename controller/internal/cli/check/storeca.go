package check

import (
	"context"
	"errors"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// expiryWarning is how long before its end a CA is reported.
const expiryWarning = 30 * 24 * time.Hour

// errUnused omits the check of a feature that is not configured.
var errUnused = errors.New("the feature is not used")

// checkStoreCA checks that the chart's CA bundle is valid, and that the operator's Pods get it.
func (c *checker) checkStoreCA(ctx context.Context, r *result) error {
	controller, _ := c.controller() // its own check reports the error
	if flagOf(controller, "store-ca-bundle") == "" {
		return errUnused
	}
	if err := c.checkCABundle(ctx, r, controller); err != nil {
		return err
	}
	_, err := storeca.FindPolicy(ctx, c)
	for _, agent := range []etcdoperator.Agent{etcdoperator.SnapshotAgent, etcdoperator.RestoreAgent} {
		if err == nil {
			err = storeca.CheckMounted(ctx, c, controller.Namespace, agent, "https://s3.example")
		}
	}
	switch {
	case storeca.CannotMount(err):
		r.failf("Backups and Replace restores with a private CA are refused: %s.", err)
		return nil
	case err != nil:
		return err
	}
	return c.checkCACopies(ctx, r, controller)
}

func (c *checker) checkCABundle(ctx context.Context, r *result, controller *appsv1.Deployment) error {
	const remedy = "Correct store.caBundle of the chart etcd-controller"
	bundle := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: controller.Namespace, Name: controller.Name + "-ca"}
	switch err := c.Get(ctx, key, bundle); {
	case apierrors.IsNotFound(err):
		r.failf("ConfigMap %s is missing, so no new Pod of the controller can start. %s.", key, upgradeChart)
		return nil
	case err != nil:
		return err
	}
	certificates, err := s3.ParseBundle([]byte(bundle.Data["ca.crt"]))
	if err != nil {
		r.failf("ConfigMap %s: %s. %s.", key, err, remedy)
		return nil
	}
	valid := 0
	for _, certificate := range certificates {
		end := certificate.NotAfter
		if end.After(c.now) {
			valid++
		}
		if end.Before(c.now.Add(expiryWarning)) {
			r.warnf("CA %q is valid until %s. Replace it in store.caBundle of the chart etcd-controller.", certificate.Subject,
				end.UTC().Format(time.DateOnly))
		}
	}
	if valid == 0 {
		r.failf("Every CA in the bundle has expired. %s.", remedy)
	}
	r.Summary = "the etcd-operator's Pods get " + text.Count(valid, "private CA") + " and the public roots"
	return nil
}

// checkCACopies reads only metadata, because each copy holds all public roots.
func (c *checker) checkCACopies(ctx context.Context, r *result, controller *appsv1.Deployment) error {
	etcds, err := c.etcds()
	if err != nil {
		return err
	}
	missing := sets.New[string]()
	for _, e := range etcds {
		missing.Insert(e.Namespace)
	}
	copies := apis.MetadataList(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	options := []client.ListOption{client.MatchingFields{"metadata.name": storeca.ConfigMapName}}
	if missing.Len() == 1 {
		options = append(options, client.InNamespace(etcds[0].Namespace))
	}
	if err := c.List(ctx, copies, options...); err != nil {
		return err
	}
	for _, o := range copies.Items {
		// The controller sets the owner together with the content.
		if slices.ContainsFunc(o.OwnerReferences, func(owner metav1.OwnerReference) bool { return owner.Name == storeca.PolicyName }) {
			missing.Delete(o.Namespace)
		}
	}
	for _, namespace := range sets.List(missing) {
		r.failf("The controller has not written ConfigMap %s/%s. A quota or policy may refuse it. See: kubectl -n %s logs deployment/%s",
			namespace, storeca.ConfigMapName, controller.Namespace, controller.Name)
	}
	return nil
}
