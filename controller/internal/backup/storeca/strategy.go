package storeca

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// AddNamespaceTrust applies a strategy's caSecretRef to an S3 client, or its insecureSkipTLSVerify if those CAs are
// missing. A tenant may be able to write the CAs' Secret. So the namespace must be the one from which the client's
// credentials were read, and credentials from anywhere else must not get this trust.
func AddNamespaceTrust(
	ctx context.Context, reader client.Reader, namespace string, settings backupstrategy.StoreTLS, config *s3.Config,
) error {
	if settings.CASecretName == "" {
		return nil
	}
	certificates, err := readCAs(ctx, reader, namespace, settings)
	if err != nil {
		return err
	}
	config.ExtraCAs = certificates
	config.SkipVerify = settings.SkipVerify && certificates == ""
	config.TrustAdvice = fmt.Sprintf("put that CA into key %q of Secret %q, which the strategy's caSecretRef names",
		settings.CASecretKey, settings.CASecretName)
	return nil
}

// readCAs returns what the strategy's caSecretRef selects, or "" if the Secret or its key is missing.
func readCAs(
	ctx context.Context, reader client.Reader, namespace string, settings backupstrategy.StoreTLS,
) (string, error) {
	secret := &corev1.Secret{}
	err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: settings.CASecretName}, secret)
	if client.IgnoreNotFound(err) != nil {
		return "", fmt.Errorf("read Secret %q with the store's CAs: %w", settings.CASecretName, err)
	}
	return string(secret.Data[settings.CASecretKey]), nil
}

// OperatorTLS returns the one of a strategy's TLS settings that the operator's Pods get in a namespace: the CAs if they
// exist, and otherwise insecureSkipTLSVerify. If neither can be used, the administrator's bundle takes their place, and
// the result is empty. Without a bundle, the error is terminal.
func (t *Trust) OperatorTLS(
	ctx context.Context, namespace string, settings backupstrategy.StoreTLS,
) (backupstrategy.StoreTLS, error) {
	var none backupstrategy.StoreTLS
	if t == nil || settings == none {
		return settings, nil
	}
	unusable := func(format string, args ...any) (backupstrategy.StoreTLS, error) {
		if t.Bundle != nil {
			return none, nil
		}
		return none, fault.Terminalf(backupsv1alpha1.ReasonStoreUntrusted, format, args...)
	}

	known, err := t.operatorHasTLSFields(ctx, namespace)
	if err != nil {
		return none, err
	}
	if !known {
		return unusable("the strategy has caSecretRef or insecureSkipTLSVerify, which the installed etcd-operator " +
			"ignores. Upgrade it to v0.6.0, or add the store's CA to store.caBundle of the chart etcd-controller")
	}
	if settings.CASecretName == "" {
		return settings, nil
	}

	certificates, err := readCAs(ctx, t.Reader, namespace, settings)
	switch {
	case err != nil:
		return none, err
	case certificates != "":
		settings.SkipVerify = false
		return settings, nil
	case settings.SkipVerify:
		return backupstrategy.StoreTLS{SkipVerify: true}, nil
	}
	return unusable("the strategy's caSecretRef selects key %q of Secret %q, which namespace %s lacks. "+
		"Create it with the store's CA", settings.CASecretKey, settings.CASecretName, namespace)
}

// operatorHasTLSFields reports whether the operator's CRDs keep the TLS settings of an S3 location. Those before v0.6.0
// prune them without an error.
func (t *Trust) operatorHasTLSFields(ctx context.Context, namespace string) (bool, error) {
	const placeholder = "dry-run"
	probe := &etcdv1alpha2.EtcdSnapshot{Namespace: namespace, GenerateName: "cozy-etcd-dry-run-"}
	probe.Spec.ClusterRef.Name = placeholder
	probe.Spec.Destination.S3 = &etcdv1alpha2.S3Location{
		Endpoint:             "https://store.invalid",
		Bucket:               placeholder,
		CredentialsSecretRef: corev1.LocalObjectReference{Name: placeholder},
		CASecretRef:          &corev1.SecretKeySelector{Name: placeholder, Key: placeholder},
	}
	if err := t.Client.Create(ctx, probe, client.DryRunAll); err != nil {
		return false, fmt.Errorf("create an EtcdSnapshot in a dry run, to see whether it keeps caSecretRef: %w", err)
	}
	return probe.Spec.Destination.S3.CASecretRef != nil, nil
}
