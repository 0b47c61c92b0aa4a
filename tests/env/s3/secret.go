package s3

import (
	corev1 "k8s.io/api/core/v1"
)

// SecretName is the name of the Secret that each test's namespace gets.
const SecretName = "backup-creds"

// Secret returns the credentials in the format that the operator and our strategy read.
func (s *Server) Secret(namespace, name string) *corev1.Secret {
	return &corev1.Secret{
		Namespace: namespace, Name: name,
		StringData: map[string]string{"AWS_ACCESS_KEY_ID": s.AccessKey, "AWS_SECRET_ACCESS_KEY": s.SecretKey},
	}
}
