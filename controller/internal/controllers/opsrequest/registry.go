package opsrequest

import (
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/compact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/defragment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/horizontalscaling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/moveleader"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/reconfigure"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/reconfiguretls"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/recoverfromquorumloss"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/replacemember"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/restart"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/rotateauth"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/storagemigration"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/updateversion"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/verticalscaling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/volumeexpansion"
)

// operations are all types of requests.
var operations = map[opsv1alpha1.Type]handler.Handler{
	opsv1alpha1.Restart:               restart.Operation,
	opsv1alpha1.VerticalScaling:       verticalscaling.Operation,
	opsv1alpha1.Reconfigure:           reconfigure.Operation,
	opsv1alpha1.UpdateVersion:         updateversion.Operation,
	opsv1alpha1.HorizontalScaling:     horizontalscaling.Operation,
	opsv1alpha1.RecoverFromQuorumLoss: recoverfromquorumloss.Operation,
	opsv1alpha1.VolumeExpansion:       volumeexpansion.Operation,
	opsv1alpha1.ReplaceMember:         replacemember.Operation,
	opsv1alpha1.MoveLeader:            moveleader.Operation,
	opsv1alpha1.Defragment:            defragment.Operation,
	opsv1alpha1.Compact:               compact.Operation,
	opsv1alpha1.RotateAuth:            rotateauth.Operation,
	opsv1alpha1.StorageMigration:      storagemigration.Operation,
	opsv1alpha1.ReconfigureTLS:        reconfiguretls.Operation,
}
