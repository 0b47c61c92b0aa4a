package handler

import (
	"context"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

// Restores answers for the RestoreJob that a request is going to create.
type Restores interface {
	// Precheck runs the checks of a Replace restore with these options, for a snapshot like the expected one that is stored at source.
	// It changes nothing. A terminal fault is the refusal that the restore would end with.
	Precheck(ctx context.Context, cluster types.NamespacedName, options *runtime.RawExtension, source location.Source, expected verifier.Verified) error
	// Blocked reports why no RestoreJob may be created now; empty if one may.
	Blocked(ctx context.Context) string
	// Ready checks that a snapshot can be stored at source right now, and that scratch space for it is free.
	Ready(ctx context.Context, namespace string, source location.Source) error
}
