package v1alpha1

// Reasons that concern the restores of Cozystack's own strategy for Kubernetes applications.
const (
	// ReasonWaitingForCozystackRestore means that such a restore works on a control plane that the job would write. The
	// job is not in the queue for the lock meanwhile.
	ReasonWaitingForCozystackRestore = "WaitingForCozystackRestore"
	// ReasonConcurrentRestore means that such a restore has started, or could have, after this one had begun.
	ReasonConcurrentRestore = "ConcurrentRestore"
)
