package deps

import "sigs.k8s.io/controller-runtime/pkg/reconcile"

// Guard wraps a reconciler to postpone its reconciles, for example while another program handles the same objects.
// Every controller is registered with one.
type Guard func(reconcile.Reconciler) reconcile.Reconciler

// Unguarded is the Guard of a controller that never has to wait.
func Unguarded(r reconcile.Reconciler) reconcile.Reconciler { return r }
