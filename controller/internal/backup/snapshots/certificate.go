package snapshots

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Cozystack's chart names the server Certificate etcd-server.
// +kubebuilder:rbac:groups=cert-manager.io,resources=certificates,resourceNames=etcd-server,verbs=get;patch

var certificateKind = schema.GroupVersionKind{Group: "cert-manager.io", Version: "v1", Kind: "Certificate"}

// certificateRecheck is the polling interval for a reissued certificate. No watch reports when the certificate has
// reached a member.
const certificateRecheck = 5 * time.Second

var errOtherSecret = errors.New("it is for another Secret")

// snapshotHost returns the host to which the operator's snapshot Job connects.
func snapshotHost(cluster *etcdv1alpha2.EtcdCluster) string {
	return cluster.Name + "-client." + cluster.Namespace + ".svc"
}

// fixCertificate handles a server certificate that the operator's snapshot Job would reject. If the certificate lacks
// the snapshot host, fixCertificate adds that name to the Certificate. One fix is not enough: if the chart omits the
// name, each upgrade removes it again.
//
// It always returns an error, which says either what to wait for, or why the certificate cannot be fixed.
func (m Manager) fixCertificate(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, access etcd.ClientTLS, rejection error,
) error {
	lacksHostName := errors.As(rejection, new(x509.HostnameError))
	issuedByCertManager := access.Certificate != ""
	canRepair := m.RepairCertificates && issuedByCertManager && lacksHostName
	if !canRepair {
		return certificateInvalid(cluster, rejection)
	}

	key := client.ObjectKey{Namespace: cluster.Namespace, Name: access.Certificate}
	host := snapshotHost(cluster)
	issuing, err := m.addDNSName(ctx, key, access.Secret, host)
	if isPermanent(err) {
		return certificateInvalid(cluster,
			fmt.Errorf("%w; the name cannot be added to Certificate %q: %w", rejection, access.Certificate, err))
	}
	if err != nil {
		return err
	}
	return awaitCertificate("the operator's snapshot Job connects to %s, "+
		"which is missing from the server certificate. "+
		"The name was added to spec.dnsNames of Certificate %q; waiting for cert-manager to reissue it%s",
		host, access.Certificate, issuing)
}

// certificateInvalid returns the error that fails a job because of the server certificate.
func certificateInvalid(cluster *etcdv1alpha2.EtcdCluster, cause error) error {
	remedy := "Fix the certificate, for example by upgrading the tenant's chart"
	if cozystack.SpecOwnerOf(cluster).OwnEtcd() && errors.As(cause, new(x509.HostnameError)) {
		remedy = "Cozystack v1.8.0 omits that name from the certificate of a Kubernetes application's own etcd. " +
			"Upgrade Cozystack to v1.8.1 or later"
	}
	return fault.Terminalf(backupsv1alpha1.ReasonServerCertificateInvalid,
		"the operator's snapshot Job would hang for half an hour: %w. %s, and try again", cause, remedy)
}

// awaitCertificate returns the error that makes a job wait, and try again after certificateRecheck.
func awaitCertificate(format string, args ...any) error {
	waiting := fault.Waitingf(backupsv1alpha1.ReasonWaitingForCertificate, format, args...)
	return statemachine.NewBackoffError(waiting, time.Now().Add(certificateRecheck))
}

// isPermanent reports whether an error of addDNSName would recur, because the Certificate is missing or cannot be
// changed.
func isPermanent(err error) bool {
	missing := apierrors.IsNotFound(err) || meta.IsNoMatchError(err) || errors.Is(err, errOtherSecret)
	refused := apierrors.IsForbidden(err) || isInvalidRequest(err)
	return missing || refused
}

// addDNSName adds a name to the Certificate that issues a Secret. If the name is already there, the result issuing is
// what cert-manager reports about its progress, as a suffix for a message.
func (m Manager) addDNSName(
	ctx context.Context, key client.ObjectKey, secret, name string,
) (issuing string, err error) {
	certificate := apis.Unstructured(certificateKind)
	if err := m.Reader.Get(ctx, key, certificate); err != nil {
		return "", err
	}
	issuedSecret, _, _ := unstructured.NestedString(certificate.Object, "spec", "secretName")
	if issuedSecret != secret {
		return "", errOtherSecret
	}
	names, _, err := unstructured.NestedStringSlice(certificate.Object, "spec", "dnsNames")
	if err != nil {
		return "", err
	}
	if slices.Contains(names, name) {
		return issuingMessage(certificate), nil
	}

	before := certificate.DeepCopy()
	names = append(names, name)
	if err := unstructured.SetNestedStringSlice(certificate.Object, names, "spec", "dnsNames"); err != nil {
		return "", err
	}
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	return "", m.Client.Patch(ctx, certificate, patch)
}

// issuingMessage returns the message of the Issuing condition, as a suffix for our own message. It shows, for example,
// that the issuer has refused the certificate.
func issuingMessage(certificate *unstructured.Unstructured) string {
	conditions, _, _ := unstructured.NestedSlice(certificate.Object, "status", "conditions")
	for _, item := range conditions {
		condition, ok := item.(map[string]any)
		if ok && condition["type"] == "Issuing" {
			return fmt.Sprintf(" (cert-manager reports: %v)", condition["message"])
		}
	}
	return ""
}
