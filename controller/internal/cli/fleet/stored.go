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

// Stored is Load from the controller's EtcdProtections. It returns no etcds if the kind is not served, or the user may not list it.
// With ErrIncomplete, it returns the etcds of the other namespaces.
func (s Source) Stored(ctx context.Context, namespace string) ([]*Etcd, error) {
	var stored []*assessment.Etcd
	perNamespace, namespaceOf := map[string]int{}, map[string]string{}
	err := command.Each(ctx, s.Reader, &protectionv1alpha1.EtcdProtectionList{}, func(p *protectionv1alpha1.EtcdProtection) {
		namespaceOf[string(p.UID)] = p.Namespace
		if p.Status.Health != "" { // otherwise a user has created it, to wait for it
			perNamespace[p.Namespace]++
			stored = append(stored, &assessment.Etcd{
				Namespace: p.Namespace, Name: p.Name, Assessment: p.Status.Assessment, ControllerNamespace: p.Status.ControllerNamespace,
			})
		}
	}, client.InNamespace(namespace))
	if meta.IsNoMatchError(err) || apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil || len(stored) == 0 {
		return nil, client.IgnoreNotFound(err)
	}
	for _, e := range stored {
		e.HasNeighbors = perNamespace[e.Namespace] > 1
		if e.ControllerNamespace != stored[0].ControllerNamespace { // one controller has not written them all
			return nil, ErrStale
		}
	}
	lease, err := s.currentLease(ctx, stored[0].ControllerNamespace)
	if err != nil {
		return nil, err
	}
	outdated, incomplete := lease.Annotations[protectionv1alpha1.AnnotationOutdated]
	for uid := range strings.FieldsSeq(outdated) {
		stored = slices.DeleteFunc(stored, func(e *assessment.Etcd) bool { return e.Namespace == namespaceOf[uid] })
	}
	if namespace == "" {
		_ = assessment.Source{Each: s.each}.NameControlPlanes(ctx, stored) // if they cannot be listed, they stay unnamed
	}
	etcds, err := s.complete(ctx, stored)
	if err == nil && incomplete && (namespace == "" || len(etcds) == 0) {
		err = ErrIncomplete
	}
	return etcds, err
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
