package check

import (
	"context"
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

// caExpiryWarningPeriod is how early the check warns that a CA certificate will expire.
const caExpiryWarningPeriod = 30 * 24 * time.Hour

// checkStoreCA checks that the chart's CA bundle for the store is valid, and that the operator's Pods get it.
func (c *checker) checkStoreCA(ctx context.Context, r *result) error {
	controller, _ := c.controller() // The check Controller reports the error.
	if flagOf(controller, "store-ca-bundle") == "" {
		return errUnused
	}

	if err := c.checkCABundle(ctx, r, controller); err != nil {
		return err
	}

	if etcds, err := c.etcds(); err == nil && c.usesOnlyPrivateStores(etcds) {
		r.Summary = "the controller has a valid CA for the store"
		return nil
	}

	err := c.tryMountingCABundle(ctx, controller.Namespace)
	if storeca.CannotMount(err) {
		r.failf("Backups and Replace restores with a private CA are refused: %s.", err)
		return nil
	}
	if err != nil {
		return err
	}

	return c.checkCACopies(ctx, r, controller)
}

// tryMountingCABundle returns an error unless the chart's admission policy mounts the bundle into the operator's
// snapshot Pods and restore Pods.
func (c *checker) tryMountingCABundle(ctx context.Context, namespace string) error {
	if _, err := storeca.FindPolicy(ctx, c); err != nil {
		return err
	}
	// The Pods are created only in a dry run, so nothing contacts this endpoint.
	const placeholderEndpoint = "https://s3.example"
	for _, agent := range []etcdoperator.Agent{etcdoperator.SnapshotAgent, etcdoperator.RestoreAgent} {
		if err := storeca.CheckMounted(ctx, c, namespace, agent, placeholderEndpoint); err != nil {
			return err
		}
	}
	return nil
}

// checkCABundle checks that the controller's ConfigMap with the bundle exists, and has a CA that has not expired.
func (c *checker) checkCABundle(ctx context.Context, r *result, controller *appsv1.Deployment) error {
	const remedy = "Correct store.caBundle of the chart etcd-controller"

	bundle := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: controller.Namespace, Name: controller.Name + "-ca"}
	err := c.Get(ctx, key, bundle)
	if apierrors.IsNotFound(err) {
		r.failf("ConfigMap %s is missing, so no new Pod of the controller can start. %s.", key, upgradeChart)
		return nil
	}
	if err != nil {
		return err
	}

	certificates, err := s3.ParseBundle([]byte(bundle.Data["ca.crt"]))
	if err != nil {
		r.failf("ConfigMap %s: %s. %s.", key, err, remedy)
		return nil
	}

	valid := 0
	for _, certificate := range certificates {
		expiry := certificate.NotAfter
		if expiry.After(c.now) {
			valid++
		}
		if expiry.Before(c.now.Add(caExpiryWarningPeriod)) {
			r.warnf("CA %q is valid until %s. Replace it in store.caBundle of the chart etcd-controller.",
				certificate.Subject, text.Date(expiry))
		}
	}
	if valid == 0 {
		r.failf("Every CA in the bundle has expired. %s.", remedy)
	}
	r.Summary = "the etcd-operator's Pods get " + text.Count(valid, "private CA") + " and the public roots"
	return nil
}

// checkCACopies checks that the controller has copied the bundle into the namespace of each etcd. It reads only the
// metadata of the copies, because each copy holds all public roots.
func (c *checker) checkCACopies(ctx context.Context, r *result, controller *appsv1.Deployment) error {
	etcds, err := c.etcds()
	if err != nil {
		return err
	}
	namespacesWithoutCopy := sets.New[string]()
	for _, e := range etcds {
		namespacesWithoutCopy.Insert(e.Namespace)
	}

	copies := apis.MetadataList(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	options := []client.ListOption{client.MatchingFields{"metadata.name": storeca.ConfigMapName}}
	// If all etcds are in one namespace, it is enough to list that namespace.
	if namespacesWithoutCopy.Len() == 1 {
		options = append(options, client.InNamespace(etcds[0].Namespace))
	}
	if err := c.List(ctx, copies, options...); err != nil {
		return err
	}

	for _, configMap := range copies.Items {
		// The controller sets this owner together with the content.
		writtenByController := slices.ContainsFunc(configMap.OwnerReferences, func(owner metav1.OwnerReference) bool {
			return owner.Name == storeca.PolicyName
		})
		if writtenByController {
			namespacesWithoutCopy.Delete(configMap.Namespace)
		}
	}

	for _, namespace := range sets.List(namespacesWithoutCopy) {
		r.failf("The controller has not written ConfigMap %s/%s. A quota or policy may refuse it. "+
			"See: kubectl -n %s logs deployment/%s",
			namespace, storeca.ConfigMapName, controller.Namespace, controller.Name)
	}
	return nil
}
