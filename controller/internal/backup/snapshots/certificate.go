package snapshots

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Cozystack's chart names the server Certificate etcd-server.
// +kubebuilder:rbac:groups=cert-manager.io,resources=certificates,resourceNames=etcd-server,verbs=get;patch

var certificateKind = schema.GroupVersionKind{Group: "cert-manager.io", Version: "v1", Kind: "Certificate"}

// certificateRecheck is the polling interval for a reissued certificate. No watch reports when it has reached a member.
const certificateRecheck = 5 * time.Second

// snapshotHost returns the host to which the operator's snapshot Job connects.
func snapshotHost(cluster *etcdv1alpha2.EtcdCluster) string {
	return cluster.Name + "-client." + cluster.Namespace + ".svc"
}

// fixCertificate adds the snapshot host to a Certificate that lacks it. Each upgrade of a chart that omits the name removes it again, so
// any snapshot may need this. It always returns an error: either what to wait for, or why the certificate cannot be fixed.
func (m Manager) fixCertificate(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, access etcd.ClientTLS, refused error) error {
	if m.RepairCertificates && access.Certificate != "" && errors.As(refused, new(x509.HostnameError)) {
		issuing, err := m.addName(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: access.Certificate}, access.Secret,
			snapshotHost(cluster))
		switch {
		case err == nil:
			return awaitCertificate("the operator's snapshot Job connects to %s, which is missing from the server certificate. "+
				"The name was added to spec.dnsNames of Certificate %q; waiting for cert-manager to reissue it%s",
				snapshotHost(cluster), access.Certificate, issuing)
		case !isPermanent(err):
			return err
		}
		refused = fmt.Errorf("%w; the name cannot be added to Certificate %q: %w", refused, access.Certificate, err)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonServerCertificateInvalid,
		"the operator's snapshot Job would hang for half an hour: %w. "+
			"Fix the certificate, for example by upgrading the tenant's chart, and try again", refused)
}

func awaitCertificate(format string, args ...any) error {
	return statemachine.NewBackoffError(fault.Waitingf(backupsv1alpha1.ReasonWaitingForCertificate, format, args...),
		time.Now().Add(certificateRecheck))
}

// isPermanent reports whether the Certificate is missing or cannot be changed.
func isPermanent(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) ||
		meta.IsNoMatchError(err) || errors.Is(err, errOtherSecret)
}

var errOtherSecret = errors.New("it is for another Secret")

// addName adds a DNS name to a Certificate. If the name is already there, it returns cert-manager's progress.
func (m Manager) addName(ctx context.Context, key client.ObjectKey, secret, name string) (issuing string, err error) {
	certificate := apis.Unstructured(certificateKind)
	if err := m.Reader.Get(ctx, key, certificate); err != nil {
		return "", err
	}
	if filled, _, _ := unstructured.NestedString(certificate.Object, "spec", "secretName"); filled != secret {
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
	if err := unstructured.SetNestedStringSlice(certificate.Object, append(names, name), "spec", "dnsNames"); err != nil {
		return "", err
	}
	return "", m.Client.Patch(ctx, certificate, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// issuingMessage returns the message of the Issuing condition, which shows for example that the issuer refused.
func issuingMessage(certificate *unstructured.Unstructured) string {
	conditions, _, _ := unstructured.NestedSlice(certificate.Object, "status", "conditions")
	for _, c := range conditions {
		if c, ok := c.(map[string]any); ok && c["type"] == "Issuing" {
			return fmt.Sprintf(" (cert-manager reports: %v)", c["message"])
		}
	}
	return ""
}

// statusOfReadyMember queries all ready members, because a snapshot Job may reach any of them, and returns one status. It returns a waiting
// error while a member still serves a certificate without the snapshot host: a changed Secret takes a minute or two to reach a Pod.
func (m Manager) statusOfReadyMember(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, config *tls.Config) (etcd.Status, error) {
	list := &etcdv1alpha2.EtcdMemberList{}
	if err := m.Client.List(ctx, list, client.InNamespace(cluster.Namespace)); err != nil {
		return etcd.Status{}, fmt.Errorf("list EtcdMembers: %w", err)
	}
	ready := slices.DeleteFunc(list.Items, func(e etcdv1alpha2.EtcdMember) bool {
		return !metav1.IsControlledBy(&e, cluster) || !meta.IsStatusConditionTrue(e.Status.Conditions, etcdv1alpha2.ConditionReady)
	})
	statuses := make([]etcd.Status, len(ready))
	refused, failed := make([]error, len(ready)), make([]error, len(ready))
	var group sync.WaitGroup
	for i := range ready {
		group.Go(func() {
			statuses[i], refused[i], failed[i] = m.checkMember(ctx, ready[i].Host(), config, snapshotHost(cluster))
		})
	}
	group.Wait()
	for i := range ready {
		if refused[i] != nil {
			return etcd.Status{}, awaitCertificate("the operator's snapshot Job would reject member %s, "+
				"which still serves its previous certificate: %w; the new one takes a minute or two to reach it", ready[i].Name, refused[i])
		}
	}
	if i := slices.Index(failed, nil); i >= 0 {
		return statuses[i], nil
	}
	return etcd.Status{}, errors.Join(append(failed, errors.New("no ready member responds"))...)
}

// checkMember returns the status of a member, and an error if its certificate is not valid for the other host name.
func (m Manager) checkMember(ctx context.Context, host string, config *tls.Config, other string) (s etcd.Status, refused, err error) {
	var served error
	if config != nil {
		config = config.Clone()
		config.VerifyConnection = func(c tls.ConnectionState) error {
			served = c.PeerCertificates[0].VerifyHostname(other)
			return nil
		}
	}
	if s, err = m.memberStatus(ctx, host, config); err != nil {
		return s, nil, err
	}
	return s, served, nil
}
