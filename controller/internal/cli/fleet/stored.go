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
var ErrStale = errors.New(
	"the controller does not renew Lease " + protectionv1alpha1.LeaseName + ", so they may be out of date")

// ErrIncomplete means that the EtcdProtections of a namespace are missing or out of date, although the controller runs.
var ErrIncomplete = errors.New(
	"the controller cannot write those of a namespace. It may be Terminating, or have a quota or a policy")

var errListForbidden = errors.New("you may not list EtcdProtections")

// storedProtections is the result of reading the EtcdProtections.
type storedProtections struct {
	// current has the EtcdProtections that the controller's Lease shows to be current.
	current []*protectionv1alpha1.EtcdProtection
	// incomplete means that the controller cannot write the EtcdProtections of some namespace.
	incomplete bool
}

// readProtections returns the current EtcdProtections of a namespace, or of all namespaces if namespace is empty. It
// leaves out the namespaces that the controller's Lease marks as outdated. It returns ErrStale if the controller is
// down.
func (s Source) readProtections(ctx context.Context, namespace string) (storedProtections, error) {
	var all []*protectionv1alpha1.EtcdProtection
	namespaceByUID := map[string]string{}
	add := func(protection *protectionv1alpha1.EtcdProtection) {
		namespaceByUID[string(protection.UID)] = protection.Namespace
		// A user may create an EtcdProtection without a status, to wait until the controller fills it in.
		if protection.Status.Health == "" {
			return
		}
		kept := &protectionv1alpha1.EtcdProtection{Status: protection.Status}
		kept.Namespace = protection.Namespace
		kept.Name = protection.Name
		all = append(all, kept)
	}
	err := command.Each(ctx, s.Reader, &protectionv1alpha1.EtcdProtectionList{}, add, client.InNamespace(namespace))
	if apierrors.IsForbidden(err) {
		return storedProtections{}, errListForbidden
	}
	if err != nil {
		return storedProtections{}, err
	}
	if len(all) == 0 {
		return storedProtections{}, nil
	}

	// One Lease can show that all of the objects are current only if the same controller has written them all.
	controllerNamespace := all[0].Status.ControllerNamespace
	for _, protection := range all {
		if protection.Status.ControllerNamespace != controllerNamespace {
			return storedProtections{}, ErrStale
		}
	}
	lease, err := s.currentLease(ctx, controllerNamespace)
	if err != nil {
		return storedProtections{}, err
	}

	// The Lease identifies each outdated namespace by the UID of one of its EtcdProtections, because tenants must not
	// learn the names of other namespaces.
	outdatedUIDs, incomplete := lease.Annotations[protectionv1alpha1.AnnotationOutdated]
	outdatedNamespaces := map[string]bool{}
	for uid := range strings.FieldsSeq(outdatedUIDs) {
		outdatedNamespaces[namespaceByUID[uid]] = true
	}
	current := slices.DeleteFunc(all, func(protection *protectionv1alpha1.EtcdProtection) bool {
		return outdatedNamespaces[protection.Namespace]
	})
	return storedProtections{current: current, incomplete: incomplete}, nil
}

// isKindNotServed reports whether a list has failed because the kind is not installed.
func isKindNotServed(err error) bool {
	return meta.IsNoMatchError(err) || apierrors.IsNotFound(err)
}

// evidenceFrom turns the result of readProtections into the function for assessment.Source.Evidence. That function
// provides the plugin's own checks, and the controller's checks if they are current.
func (s Source) evidenceFrom(stored storedProtections, err error) func(client.ObjectKey) assessment.Evidence {
	controllerDown := errors.Is(err, ErrStale)
	var whyNotStored string
	switch {
	case controllerDown:
		whyNotStored = "the controller that checks it does not renew Lease " + protectionv1alpha1.LeaseName
	case isKindNotServed(err):
		whyNotStored = "the kind EtcdProtection, in which the controller stores its checks, is not installed"
	case err != nil:
		whyNotStored = "the controller's checks cannot be read: " + command.Explain(err)
	}

	byEtcd := map[client.ObjectKey]*protectionv1alpha1.EtcdProtection{}
	for _, protection := range stored.current {
		byEtcd[client.ObjectKeyFromObject(protection)] = protection
	}

	return func(etcd client.ObjectKey) assessment.Evidence {
		evidence := assessment.Evidence{
			WhyNotStored:   whyNotStored,
			ControllerDown: controllerDown,
			Observed:       s.Observed[etcd],
		}
		if protection := byEtcd[etcd]; protection != nil {
			evidence.Stored = protection.Status.Check
			evidence.CertificateProblems = protection.Status.Certificates.Problems
			evidence.DeletedApplications = protection.Status.DeletedApplications
			evidence.MirrorReadOnly = assessment.HasReadOnlyMirror(protection.Status.Assessment)
		}
		return evidence
	}
}

// Stored is like Load, but takes the assessments from the controller's EtcdProtections. It returns no etcds if that
// kind is not installed, or if the user may not list it. If the error is ErrIncomplete, the result is still usable: it
// has the etcds of the namespaces that are current.
func (s Source) Stored(ctx context.Context, namespace string) ([]*Etcd, error) {
	stored, err := s.readProtections(ctx, namespace)
	if isKindNotServed(err) || errors.Is(err, errListForbidden) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	assessed := assessmentsOf(stored.current)
	allNamespaces := namespace == ""
	if allNamespaces {
		// If the control planes cannot be listed, they stay unnamed.
		source := assessment.Source{Each: s.each, Reader: s.Reader, Now: s.Now}
		_ = source.NameControlPlanes(ctx, assessed)
	}
	etcds, err := s.completeAndSort(ctx, assessed, stored)
	if err != nil {
		return nil, err
	}

	// stored.incomplete may be about any namespace. It does not matter if the user has asked for one namespace, and
	// that namespace has current EtcdProtections.
	mayLackEtcds := allNamespaces || len(etcds) == 0
	if stored.incomplete && mayLackEtcds {
		return etcds, ErrIncomplete
	}
	return etcds, nil
}

func assessmentsOf(protections []*protectionv1alpha1.EtcdProtection) []*assessment.Etcd {
	etcdsPerNamespace := map[string]int{}
	for _, protection := range protections {
		etcdsPerNamespace[protection.Namespace]++
	}

	var assessed []*assessment.Etcd
	for _, protection := range protections {
		assessed = append(assessed, &assessment.Etcd{
			Namespace:           protection.Namespace,
			Name:                protection.Name,
			Assessment:          protection.Status.Assessment,
			ControllerNamespace: protection.Status.ControllerNamespace,
			HasNeighbors:        etcdsPerNamespace[protection.Namespace] > 1,
		})
	}
	return assessed
}

// currentLease returns the Lease that the controller renews while its assessments are current. It returns ErrStale if
// that Lease is missing or has expired.
func (s Source) currentLease(ctx context.Context, namespace string) (*coordinationv1.Lease, error) {
	lease := &coordinationv1.Lease{}
	err := s.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: protectionv1alpha1.LeaseName}, lease)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("check that they are current: %w", err)
	}
	// A Lease that does not exist has no time of renewal either.
	if lease.Spec.RenewTime == nil {
		return nil, ErrStale
	}

	// The absolute value also rejects a renewal far in the future. Such a renewal means that the user's clock is
	// behind, which would make an expired Lease look current.
	sinceRenewal := s.Now.Sub(lease.Spec.RenewTime.Time).Abs()
	duration := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
	if sinceRenewal > duration {
		return nil, ErrStale
	}
	return lease, nil
}
