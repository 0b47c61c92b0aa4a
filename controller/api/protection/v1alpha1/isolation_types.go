package v1alpha1

// Isolation says whether the control planes of a shared etcd are limited to their own keys.
type Isolation struct {
	// Authentication is On, Off or Unknown. etcd enforces the control planes' roles only while it is on.
	Authentication Authentication `json:"authentication"`
	// Message says why authentication is not on. If it is on, the message reports a control plane whose user or etcd
	// version does not suit it.
	Message string `json:"message,omitempty"`
}

// Authentication is the state of etcd's authentication.
type Authentication string

// Values of Authentication.
const (
	AuthenticationOn      Authentication = "On"
	AuthenticationOff     Authentication = "Off"
	AuthenticationUnknown Authentication = "Unknown"
)
