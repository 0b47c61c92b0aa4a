package prepare

import (
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
)

// Changes before the deletion. Those without a function are in the status alone.
var (
	ActionStart    = step.Action{Name: "Start"}
	ActionAnnounce = step.Action{Name: "Announce"}             // the captured spec's digest
	ActionHoldJob  = preparation("HoldJob", Preparing.holdJob) // our finalizer on the RestoreJob

	// The record of the restore: intents and facts.
	ActionCapture       = preparation("Capture", Preparing.capture)
	ActionNoteWaiting   = preparation("NoteWaiting", Preparing.NoteWaiting)
	ActionIntendSuspend = preparation("IntendSuspend", Preparing.intendSuspend)
	ActionIntendPrepare = preparation("IntendPrepare", Preparing.intendPrepare) // key and revision of the prepared copy
	ActionIntendDelete  = preparation("IntendDelete", Preparing.intendDelete)

	// Snapshots and their copies.
	ActionProve         = preparation("Prove", Preparing.prove)
	ActionPrepare       = preparation("Prepare", Preparing.prepare)
	ActionSkipSafety    = preparation("SkipSafety", Preparing.skipSafety)
	ActionIntendSafety  = preparation("IntendSafety", Preparing.intendSafety)
	ActionRequestSafety = preparation("RequestSafety", safely(Preparing.requestSafety))
	ActionStoreSafety   = preparation("StoreSafety", safely(Preparing.storeSafety))
	ActionProveSafety   = preparation("ProveSafety", safely(Preparing.proveSafety))
	ActionPrepareSafety = preparation("PrepareSafety", safely(Preparing.prepareSafety))

	ActionReport = preparation("Report", Preparing.writeReport)

	// PersistentVolumes.
	ActionIntendKeep = preparation("IntendKeepVolumes", Preparing.intendKeep)
	ActionKeepVolume = preparation("KeepVolume", Preparing.keepVolume)
)
