package replace

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// Changes from the intent to delete on. Those without a function are in the status alone.
var (
	ActionAnnounceGone     = step.Action{Name: "AnnounceGone"}     // nothing is left of the former cluster
	ActionAnnounceRollback = step.Action{Name: "AnnounceRollback"} // the restored cluster does not count any more

	// The EtcdCluster. Nothing else deletes one.
	ActionDelete     = replacement("Delete", replacing.deleteCluster)
	ActionRecreate   = replacement("Recreate", replacing.recreate)
	ActionDisarm     = replacement("Disarm", replacing.disarm)         // an alarm of etcd
	ActionDefragment = replacement("Defragment", replacing.defragment) // one member

	// The record of the restore.
	ActionReconsider = step.Action{Name: "Reconsider", Do: step.Noted(func(w *world.World) { delete(w.Checkpoint.Steps, checkpoint.StepDelete) })}
	ActionExtend     = step.Action{Name: "Extend", Do: step.Noted(func(w *world.World) { w.Checkpoint.GraceUntil = new(metav1.NewTime(w.Seen.GraceUntil())) })}
	ActionRollBack   = replacement("RollBack", replacing.rollBack) // the failed cluster, and why
)
