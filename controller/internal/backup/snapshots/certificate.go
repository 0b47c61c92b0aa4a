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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Cozystack's chart calls the server's Certificate so.
// +kubebuilder:rbac:groups=cert-manager.io,resources=certificates,resourceNames=etcd-server,verbs=get;patch

var certificateKind = schema.GroupVersionKind{Group: "cert-manager.io", Version: "v1", Kind: "Certificate"}

// certificateRecheck is how often a new certificate is looked for: nothing tells when one has reached a member.
const certificateRecheck = 5 * time.Second

// snapshotHost is what the operator's snapshot Job dials.
func snapshotHost(cluster *etcdv1alpha2.EtcdCluster) string {
	return cluster.Name + "-client." + cluster.Namespace + ".svc"
}

// mend adds the name that snapshot Jobs dial to the Certificate that lacks it. A chart that leaves it out takes it away again with each upgrade, so that each snapshot may need it. The error says what is
// waited for then, or why the server stays refused.
func (m Maker) mend(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, access etcd.Access, refused error) error {
	if m.MendCertificates && access.Certificate != "" && errors.As(refused, new(x509.HostnameError)) {
		issuing, err := m.addName(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: access.Certificate}, access.Secret, snapshotHost(cluster))
		switch {
		case err == nil:
			return awaitCertificate("the operator's snapshot Job dials %s, which the server certificate lacks: the name was added to spec.dnsNames of Certificate %q, and cert-manager has to issue it anew%s",
				snapshotHost(cluster), access.Certificate, issuing)
		case !hopeless(err):
			return err
		}
		refused = fmt.Errorf("%w; the name cannot be added to Certificate %q: %w", refused, access.Certificate, err)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonServerCertificateInvalid,
		"the operator's snapshot Job would hang for half an hour: %w. Correct the certificate, as by an upgrade of the tenant's chart, and try again", refused)
}

func awaitCertificate(format string, args ...any) error {
	return statemachine.NewBackoffError(fault.Waitingf(backupsv1alpha1.ReasonWaitingForCertificate, format, args...), time.Now().Add(certificateRecheck))
}

// hopeless tells that the Certificate is not there, or not for us to change.
func hopeless(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || meta.IsNoMatchError(err) || errors.Is(err, errOtherSecret)
}

var errOtherSecret = errors.New("it fills another Secret")

// addName adds a name to a Certificate that does not have it yet, and tells what cert-manager says of its work on it.
func (m Maker) addName(ctx context.Context, key client.ObjectKey, secret, name string) (issuing string, err error) {
	certificate := &unstructured.Unstructured{}
	certificate.SetGroupVersionKind(certificateKind)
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
		return issuingOf(certificate), nil
	}
	before := certificate.DeepCopy()
	if err := unstructured.SetNestedStringSlice(certificate.Object, append(names, name), "spec", "dnsNames"); err != nil {
		return "", err
	}
	return "", m.Client.Patch(ctx, certificate, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// issuingOf is what cert-manager says of a certificate that it is to issue, as where its issuer refuses.
func issuingOf(certificate *unstructured.Unstructured) string {
	conditions, _, _ := unstructured.NestedSlice(certificate.Object, "status", "conditions")
	for _, c := range conditions {
		if c, ok := c.(map[string]any); ok && c["type"] == "Issuing" {
			return fmt.Sprintf(" (it says: %v)", c["message"])
		}
	}
	return ""
}

// askReady asks the ready members, which are those that a snapshot Job may meet, and gives the answer of one. While one of them still serves a certificate without the
// name that the Job dials, it is waited for: a changed Secret takes a minute or two to reach a Pod.
func (m Maker) askReady(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, config *tls.Config) (etcd.Status, error) {
	list := &etcdv1alpha2.EtcdMemberList{}
	if err := m.Client.List(ctx, list, client.InNamespace(cluster.Namespace)); err != nil {
		return etcd.Status{}, fmt.Errorf("list EtcdMembers: %w", err)
	}
	ready := slices.DeleteFunc(list.Items, func(e etcdv1alpha2.EtcdMember) bool {
		return !metav1.IsControlledBy(&e, cluster) || !meta.IsStatusConditionTrue(e.Status.Conditions, etcdv1alpha2.ConditionReady)
	})
	answers := make([]etcd.Status, len(ready))
	refused, failed := make([]error, len(ready)), make([]error, len(ready))
	var group sync.WaitGroup
	for i := range ready {
		group.Go(func() {
			answers[i], refused[i], failed[i] = m.askServed(ctx, ready[i].Host(), config, snapshotHost(cluster))
		})
	}
	group.Wait()
	for i := range ready {
		if refused[i] != nil {
			return etcd.Status{}, awaitCertificate("the operator's snapshot Job would refuse member %s, which still serves its former certificate: %w; the new one takes a minute or two to reach it", ready[i].Name, refused[i])
		}
	}
	if i := slices.Index(failed, nil); i >= 0 {
		return answers[i], nil
	}
	return etcd.Status{}, errors.Join(append(failed, errors.New("no ready member answers"))...)
}

// askServed asks a member, and tells why the certificate that it serves is not good for another name. Of a member that does not answer, nothing is known.
func (m Maker) askServed(ctx context.Context, host string, config *tls.Config, other string) (s etcd.Status, refused, err error) {
	var served error
	if config != nil {
		config = config.Clone()
		config.VerifyConnection = func(c tls.ConnectionState) error {
			served = c.PeerCertificates[0].VerifyHostname(other)
			return nil
		}
	}
	if s, err = m.ask(ctx, host, config); err != nil {
		return s, nil, err
	}
	return s, served, nil
}
