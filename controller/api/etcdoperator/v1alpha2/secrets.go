package v1alpha2

// ServerSecret returns the name of the Secret with the members' server certificate, or "" without client TLS.
// With certManager, the operator derives this name and the following ones from the name of the cluster.
func (c *EtcdCluster) ServerSecret() string {
	tls := c.Spec.TLS
	switch {
	case tls == nil || tls.Client == nil:
		return ""
	case tls.Client.ServerSecretRef != nil:
		return tls.Client.ServerSecretRef.Name
	}
	return c.Name + "-server-tls"
}

// OperatorClientSecret returns the name of the Secret with the operator's client certificate, or "" if members require
// none.
func (c *EtcdCluster) OperatorClientSecret() string {
	tls := c.Spec.TLS
	switch {
	case tls == nil || tls.Client == nil:
		return ""
	case tls.Client.OperatorClientSecretRef != nil:
		return tls.Client.OperatorClientSecretRef.Name
	case tls.Client.CertManager != nil && tls.Client.CertManager.OperatorClientIssuerRef != nil:
		return c.Name + "-operator-client-tls"
	}
	return ""
}

// PeerSecret returns the name of the Secret with the members' peer certificate, or "" without peer TLS.
func (c *EtcdCluster) PeerSecret() string {
	tls := c.Spec.TLS
	switch {
	case tls == nil || tls.Peer == nil:
		return ""
	case tls.Peer.SecretRef != nil:
		return tls.Peer.SecretRef.Name
	case tls.Peer.CertManager != nil:
		return c.Name + "-peer-tls"
	}
	return ""
}
