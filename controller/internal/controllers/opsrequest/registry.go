package opsrequest

import (
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/inplace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/recreate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/rolling"
)

// handlers maps every type of request to its implementation.
var handlers = map[opsv1alpha1.Type]handler.Handler{
	opsv1alpha1.Restart:               rolling.Restart,
	opsv1alpha1.VerticalScaling:       rolling.VerticalScaling,
	opsv1alpha1.Reconfigure:           rolling.Reconfigure,
	opsv1alpha1.UpdateVersion:         rolling.UpdateVersion,
	opsv1alpha1.HorizontalScaling:     inplace.HorizontalScaling,
	opsv1alpha1.VolumeExpansion:       inplace.VolumeExpansion,
	opsv1alpha1.ReplaceMember:         inplace.ReplaceMember,
	opsv1alpha1.MoveLeader:            inplace.MoveLeader,
	opsv1alpha1.Defragment:            inplace.Defragment,
	opsv1alpha1.Compact:               inplace.Compact,
	opsv1alpha1.RotateAuth:            inplace.RotateAuth,
	opsv1alpha1.RecoverFromQuorumLoss: recreate.RecoverFromQuorumLoss,
	opsv1alpha1.StorageMigration:      recreate.StorageMigration,
	opsv1alpha1.ReconfigureTLS:        recreate.ReconfigureTLS,
}
