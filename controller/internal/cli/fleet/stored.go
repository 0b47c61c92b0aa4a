package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// ErrStale means that EtcdProtections exist, but nothing shows that they are current.
var ErrStale = errors.New("the controller does not renew Lease " + protectionv1alpha1.LeaseName + ", so they may be out of date")

// ErrIncomplete means that the EtcdProtections of a namespace are missing or out of date, although the controller runs.
var ErrIncomplete = errors.New("the controller cannot write those of a namespace. It may be Terminating, or have a quota or a policy")

var errNotListed = errors.New("you may not list EtcdProtections")

// protections are the EtcdProtections that the Lease shows to be current.
type protections struct {
	current []*protectionv1alpha1.EtcdProtection
	// incomplete means that the controller cannot write those of some namespace.
	incomplete bool
}

// readProtections lists the EtcdProtections of a namespace, or of all if it is empty. It returns ErrStale if the controller is down.
func (s Source) readProtections(ctx context.Context, namespace string) (protections, error) {
	var all []*protectionv1alpha1.EtcdProtection
	namespaceOf := map[string]string{} // by UID
	err := command.Each(ctx, s.Reader, &protectionv1alpha1.EtcdProtectionList{}, func(p *protectionv1alpha1.EtcdProtection) {
		namespaceOf[string(p.UID)] = p.Namespace
		if p.Status.Health != "" { // otherwise a user has created it, to wait for it
			kept := &protectionv1alpha1.EtcdProtection{Status: p.Status}
			kept.Namespace = p.Namespace
			kept.Name = p.Name
			all = append(all, kept)
		}
	}, client.InNamespace(namespace))
	if apierrors.IsForbidden(err) {
		return protections{}, errNotListed
	}
	if err != nil {
		return protections{}, err
	}
	if len(all) == 0 {
		return protections{}, nil
	}
	controllerNamespace := all[0].Status.ControllerNamespace
	for _, p := range all {
		if p.Status.ControllerNamespace != controllerNamespace { // one controller has not written them all
			return protections{}, ErrStale
		}
	}
	lease, err := s.currentLease(ctx, controllerNamespace)
	if err != nil {
		return protections{}, err
	}
	outdated, incomplete := lease.Annotations[protectionv1alpha1.AnnotationOutdated]
	for uid := range strings.FieldsSeq(outdated) {
		all = slices.DeleteFunc(all, func(p *protectionv1alpha1.EtcdProtection) bool { return p.Namespace == namespaceOf[uid] })
	}
	return protections{current: all, incomplete: incomplete}, nil
}

func notServed(err error) bool { return meta.IsNoMatchError(err) || apierrors.IsNotFound(err) }

// readEvidence returns the Evidence of an assessment.Source: the controller's checks if they are current, and the plugin's own.
func (s Source) readEvidence(ctx context.Context, namespace string) func(client.ObjectKey) assessment.Evidence {
	stored, err := s.readProtections(ctx, namespace)
	var whyNotStored string
	switch {
	case errors.Is(err, ErrStale):
		whyNotStored = "the controller that checks it does not renew Lease " + protectionv1alpha1.LeaseName
	case notServed(err):
		whyNotStored = "the kind EtcdProtection, in which the controller stores its checks, is not installed"
	case err != nil:
		whyNotStored = "the controller's checks cannot be read: " + command.Explain(err)
	}
	byEtcd := map[client.ObjectKey]*protectionv1alpha1.EtcdProtection{}
	for _, p := range stored.current {
		byEtcd[client.ObjectKeyFromObject(p)] = p
	}
	return func(etcd client.ObjectKey) assessment.Evidence {
		evidence := assessment.Evidence{WhyNotStored: whyNotStored, ControllerDown: errors.Is(err, ErrStale), Observed: s.Observed[etcd]}
		if p := byEtcd[etcd]; p != nil {
			evidence.Stored = p.Status.Check
			evidence.CertificateProblems = p.Status.Certificates.Problems
		}
		return evidence
	}
}

// Stored is Load from the controller's EtcdProtections. It returns no etcds if the kind is not served, or the user may not list it.
// With ErrIncomplete, it returns the etcds of the other namespaces.
func (s Source) Stored(ctx context.Context, namespace string) ([]*Etcd, error) {
	stored, err := s.readProtections(ctx, namespace)
	if notServed(err) || errors.Is(err, errNotListed) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	perNamespace := map[string]int{}
	for _, p := range stored.current {
		perNamespace[p.Namespace]++
	}
	var assessed []*assessment.Etcd
	for _, p := range stored.current {
		assessed = append(assessed, &assessment.Etcd{
			Namespace:           p.Namespace,
			Name:                p.Name,
			Assessment:          p.Status.Assessment,
			ControllerNamespace: p.Status.ControllerNamespace,
			HasNeighbors:        perNamespace[p.Namespace] > 1,
		})
	}
	if namespace == "" {
		_ = assessment.Source{Each: s.each, Now: s.Now}.NameControlPlanes(ctx, assessed) // if they cannot be listed, they stay unnamed
	}
	etcds, err := s.complete(ctx, assessed)
	if err != nil {
		return nil, err
	}
	concernsUser := namespace == "" || len(etcds) == 0
	if stored.incomplete && concernsUser {
		return etcds, ErrIncomplete
	}
	return etcds, nil
}

func (s Source) currentLease(ctx context.Context, namespace string) (*coordinationv1.Lease, error) {
	lease := &coordinationv1.Lease{}
	err := s.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: protectionv1alpha1.LeaseName}, lease)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("check that they are current: %w", err)
	}
	duration := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
	// A renewal in the future means that the user's clock is behind, and would make an expired Lease look current.
	if renewed := lease.Spec.RenewTime; renewed == nil || s.Now.Sub(renewed.Time).Abs() > duration {
		return nil, ErrStale
	}
	return lease, nil
}
