package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// HealthCheck is the result of reading the members' Pods and opening a new connection to etcd. It has no timestamp, so
// it changes only when the result does. The controller removes a result that it has not confirmed for three minutes.
type HealthCheck struct {
	// ClusterUID is the UID of the EtcdCluster that was checked.
	ClusterUID types.UID `json:"clusterUID"`
	// Result is Serving, NoQuorum, NoRead, NotReady, Refused, Unreachable or NoCredentials.
	Result CheckResult `json:"result"`
	// Message explains any result other than Serving. It also explains why members reject a new connection.
	Message string `json:"message,omitempty"`
	// ReadyMembers is the number of voting members whose Pod exists and is ready.
	ReadyMembers int `json:"readyMembers"`
	// RefusingMembers is the number of members that reject a new connection, while another member serves.
	RefusingMembers int `json:"refusingMembers,omitempty"`
	// Leaderless means that most members answer, but have no leader.
	Leaderless bool `json:"leaderless,omitempty"`
	// Alarms are the types of etcd's active alarms.
	Alarms []string `json:"alarms,omitempty"`
	// Crashes lists the members that are down after a crash.
	Crashes []Crash `json:"crashes,omitempty"`
	// KeepOldVolumesRefused means that the only member is down, and a restore with keepOldVolumes would be refused.
	KeepOldVolumesRefused bool `json:"keepOldVolumesRefused,omitempty"`
	// TerminatingClaims names the members whose PersistentVolumeClaim is being deleted.
	TerminatingClaims []string `json:"terminatingClaims,omitempty"`
}

// Crash is the last termination of a member's etcd.
type Crash struct {
	// Member is the member's name.
	Member string `json:"member"`
	// OOMKilled means that it ran out of memory.
	OOMKilled bool `json:"oomKilled,omitempty"`
}

// CheckResult is the result of a HealthCheck.
type CheckResult string

// Values of CheckResult.
const (
	// CheckServing means that a new connection got a linearizable read.
	CheckServing CheckResult = "Serving"
	// CheckNoQuorum means that most members do not run, or have no leader.
	CheckNoQuorum CheckResult = "NoQuorum"
	// CheckNoRead means that most members answer, but that none has completed a read in time.
	CheckNoRead CheckResult = "NoRead"
	// CheckNotReady means that most members run but fail their readiness probes, and none has said why.
	CheckNotReady CheckResult = "NotReady"
	// CheckRefused means that a member was reached, but a certificate was rejected.
	CheckRefused CheckResult = "Refused"
	// CheckUnreachable means that most members are ready, but the connections do not reach them.
	CheckUnreachable CheckResult = "Unreachable"
	// CheckNoCredentials means that the client's Secrets cannot be read, or that etcd does not let its user read.
	CheckNoCredentials CheckResult = "NoCredentials"
)

// Conclusive reports whether the result says something about etcd, and not only about the client.
func (r CheckResult) Conclusive() bool {
	return r != CheckUnreachable && r != CheckNoCredentials
}

// Certificates is the result of the last inspection of an etcd's certificates.
type Certificates struct {
	// Problems lists the certificates that are overdue for renewal, and the members and API servers that still use a CA
	// certificate from before its renewal.
	Problems []Problem `json:"problems,omitempty"`
	// CAs describes the CA certificates that a member loads when it starts.
	CAs []TrustedCA `json:"cas,omitempty"`
}

// TrustedCA describes the ca.crt of a Secret that members mount.
type TrustedCA struct {
	// Secret is the name of the Secret.
	Secret string `json:"secret"`
	// NotAfter is when the CA certificate expires.
	NotAfter metav1.Time `json:"notAfter"`
	// Since is when this CA certificate replaced an earlier one in the Secret. A member that started before then may
	// still trust the earlier one. The field is removed once all members and API servers have restarted.
	Since metav1.Time `json:"since,omitzero"`
}
