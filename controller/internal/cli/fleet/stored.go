package fleet

import (
	"context"
	"errors"
	"fmt"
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

// Stored is Load from the controller's EtcdProtections. It returns no etcds if the kind is not served, or the user may not list it.
func (s Source) Stored(ctx context.Context, namespace string) ([]*Etcd, error) {
	var stored []*assessment.Etcd
	perNamespace := map[string]int{}
	err := command.Each(ctx, s.Reader, &protectionv1alpha1.EtcdProtectionList{}, func(p *protectionv1alpha1.EtcdProtection) {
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
	if err := s.checkLease(ctx, stored[0].ControllerNamespace); err != nil {
		return nil, err
	}
	return s.complete(ctx, stored)
}

func (s Source) checkLease(ctx context.Context, namespace string) error {
	lease := &coordinationv1.Lease{}
	err := s.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: protectionv1alpha1.LeaseName}, lease)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("check that they are current: %w", err)
	}
	duration := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
	// A renewal in the future means that the user's clock is behind, and would make an expired Lease look current.
	if renewed := lease.Spec.RenewTime; renewed == nil || s.Now.Sub(renewed.Time).Abs() > duration {
		return ErrStale
	}
	return nil
}
