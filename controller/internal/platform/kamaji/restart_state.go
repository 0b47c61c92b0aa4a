package kamaji

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Consumers are the Pods of tenants' API servers that were there when the restored cluster was whole.
type Consumers struct {
	StartedAt metav1.Time   `json:"startedAt"`
	Pods      []ConsumerPod `json:"pods,omitempty"`
	// LeftOut counts Pods beyond the limit: nobody restarts them.
	LeftOut int `json:"leftOut,omitempty"`
	// Trouble names control planes whose Pods could not be found.
	Trouble []string `json:"trouble,omitempty"`
}

// ConsumerState is how far the restart of a Pod is.
type ConsumerState string

// States of a Pod. The empty state means that it is still to be evicted.
const (
	ConsumerPending   ConsumerState = ""
	ConsumerEvicted   ConsumerState = "Evicted"   // it is gone or going, and its replacement is not ready
	ConsumerRestarted ConsumerState = "Restarted" // a replacement is ready
	ConsumerFailed    ConsumerState = "Failed"
)

// ConsumerPod is one Pod of a tenant's API server.
type ConsumerPod struct {
	Namespace    string    `json:"namespace"`
	ControlPlane string    `json:"controlPlane"` // name of the TenantControlPlane and of its Deployment
	Name         string    `json:"name"`
	UID          types.UID `json:"uid"`

	State ConsumerState `json:"state,omitempty"`
	// Since is when the state was reached, or when the eviction was first refused.
	Since *metav1.Time `json:"since,omitempty"`
	// TriedAt is when the eviction was last refused.
	TriedAt *metav1.Time `json:"triedAt,omitempty"`
	Message string       `json:"message,omitempty"`
}
