package contract

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const (
	rootSecret   = "etcd-root" //nolint:gosec // the name of a Secret
	rootPassword = "of then"
)

// authFacts use clusters that require no client certificate, unless stated otherwise. etcd would authenticate the operator by the
// certificate's common name.
func authFacts(t *Target) []Fact {
	facts := []Fact{
		{
			"auth-waits-for-secret",
			"While the Secret in spec.auth is missing, the cluster is Available and counts its ready members. " +
				"It is not Reconciled, and no condition explains why.",
			authWaitsForSecret,
		},
		{
			"snapshot-waits-for-auth",
			"While spec.auth is enabled but etcd does not require a password yet, a snapshot stays Pending without a Job.",
			snapshotWaitsForAuth,
		},
	}
	if t.AuthLatch > 0 {
		facts = append(facts, Fact{
			"snapshot-auth-timeout",
			"A snapshot fails with AuthLatchTimeout if authentication is not enabled in time.",
			snapshotAuthTimeout,
		})
	}
	return append(facts,
		Fact{
			"auth-is-turned-on",
			"Once all members are ready, root gets the Secret's password. etcd then requires it, status.authEnabled is set, " +
				"the rest of the status is updated, and snapshot Pods get the password.",
			authIsTurnedOn,
		},
		Fact{
			"auth-required-not-configured",
			"A cluster restored with authentication enabled but without spec.auth is abandoned: Available=False, Degraded=True, " +
				"AuthRequiredNotConfigured.",
			authRequiredNotConfigured,
		},
		Fact{
			"restored-auth-needs-certificate",
			"Even with spec.auth, the operator discovers such a cluster only with a client certificate, because it sends no password yet.",
			restoredAuthNeedsCertificate,
		},
		Fact{
			"restored-auth-keeps-password",
			"Such a cluster keeps its restored password. If the Secret has a different one, no condition reports it, " +
				"not even AuthCredentialsRejected, and the cluster does not scale up until the Secret is corrected.",
			restoredAuthKeepsPassword,
		},
	)
}

func (l *fixture) rootAuth() *etcdv1alpha2.AuthSpec {
	return &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: rootSecret}}
}

// setRootPassword writes the Secret that spec.auth references.
func (l *fixture) setRootPassword(ctx context.Context, password string) error {
	s := &corev1.Secret{Namespace: l.ns, Name: rootSecret, Type: corev1.SecretTypeBasicAuth}
	s.Data = map[string][]byte{corev1.BasicAuthUsernameKey: []byte("root"), corev1.BasicAuthPasswordKey: []byte(password)}
	if err := l.Client.Create(ctx, s); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return l.Client.Update(ctx, s)
}

// withoutCertificates makes the cluster accept clients without a certificate.
func withoutCertificates(c *etcdv1alpha2.EtcdCluster) *etcdv1alpha2.EtcdCluster {
	c.Spec.TLS.Client.OperatorClientSecretRef = nil
	return c
}

// authState reports whether a cluster with spec.auth and without a restore source exists, and whether its authentication is enabled.
func (l *fixture) authState(ctx context.Context) (there, latched bool) {
	c := l.cluster(1)
	err := l.Client.Get(ctx, client.ObjectKeyFromObject(c), c)
	return err == nil && c.Spec.Auth != nil && c.Spec.Bootstrap == nil, c.Status.AuthEnabled
}

// ensureAuthPending provides a cluster whose authentication cannot be enabled, because the password Secret is missing. Its member is ready,
// but the cluster is never Reconciled.
func (l *fixture) ensureAuthPending(ctx context.Context) error {
	if there, latched := l.authState(ctx); there && !latched {
		return nil
	}
	if err := errors.Join(l.reset(ctx), l.writeCertificates(ctx)); err != nil {
		return err
	}
	c := withoutCertificates(l.cluster(1))
	c.Spec.Auth = l.rootAuth()
	if err := l.Client.Create(ctx, c); err != nil {
		return err
	}
	return l.until(ctx, "a ready member", func() error {
		m, err := l.onlyMember(ctx)
		if err == nil && !memberReady(m) {
			err = fmt.Errorf("it is not ready: %s", describe(m.Status.Conditions))
		}
		return err
	})
}

func authWaitsForSecret(ctx context.Context, l *fixture) error {
	if err := l.ensureAuthPending(ctx); err != nil {
		return err
	}
	unsettled := func() error {
		c := l.cluster(1)
		if err := l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonQuorumHealthy); err != nil {
			return err
		}
		if c.Status.AuthEnabled || c.Status.ReadyMembers != 1 || checkReconciled(c) == nil {
			return fmt.Errorf("authentication %v, %d ready, %s", c.Status.AuthEnabled, c.Status.ReadyMembers, describe(c.Status.Conditions))
		}
		return nil
	}
	const what = "a healthy cluster that is not Reconciled"
	return errors.Join(l.until(ctx, what, unsettled), l.consistently(ctx, what, unsettled))
}

// snapshotBeforeAuth creates a snapshot of a cluster whose authentication is not enabled yet.
func (l *fixture) snapshotBeforeAuth(ctx context.Context) (*etcdv1alpha2.EtcdSnapshot, error) {
	if err := l.ensureAuthPending(ctx); err != nil {
		return nil, err
	}
	s, err := l.snapshot(ctx, "early", clusterName, l.ns)
	if apierrors.IsAlreadyExists(err) {
		err = nil
	}
	return s, err
}

func snapshotWaitsForAuth(ctx context.Context, l *fixture) error {
	s, err := l.snapshotBeforeAuth(ctx)
	if err != nil {
		return err
	}
	pending := func() error {
		err := errors.Join(l.Client.Get(ctx, client.ObjectKeyFromObject(s), s), l.checkEmpty(ctx, &batchv1.JobList{}))
		untouched := s.Status.Phase == etcdv1alpha2.SnapshotPending && len(s.Status.Conditions) == 0
		if err == nil && !untouched {
			err = fmt.Errorf("phase %s, %s", s.Status.Phase, describe(s.Status.Conditions))
		}
		return err
	}
	return errors.Join(l.until(ctx, "Pending", pending), l.consistently(ctx, "Pending", pending))
}

func snapshotAuthTimeout(ctx context.Context, l *fixture) error {
	s, err := l.snapshotBeforeAuth(ctx)
	if err != nil {
		return err
	}
	return l.waitPhaseWithin(ctx, l.AuthLatch+l.Patience, s, etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonAuthLatchTimeout)
}

// ensureAuthEnabled provides a healthy single-member cluster that requires the root password.
func (l *fixture) ensureAuthEnabled(ctx context.Context) error {
	if there, _ := l.authState(ctx); !there {
		if err := l.ensureAuthPending(ctx); err != nil {
			return err
		}
	}
	if err := l.setRootPassword(ctx, rootPassword); err != nil {
		return err
	}
	l.password = rootPassword
	c := l.cluster(1)
	return errors.Join(l.waitAuthEnabled(ctx, c), l.waitHealthy(ctx, c))
}

func (l *fixture) waitAuthEnabled(ctx context.Context, c *etcdv1alpha2.EtcdCluster) error {
	return l.until(ctx, "status.authEnabled", func() error {
		err := l.Client.Get(ctx, client.ObjectKeyFromObject(c), c)
		if err == nil && !c.Status.AuthEnabled {
			err = errors.New("it is not set")
		}
		return err
	})
}

func authIsTurnedOn(ctx context.Context, l *fixture) error {
	if err := l.ensureAuthEnabled(ctx); err != nil {
		return err
	}
	if err := l.tryRead(ctx, caller{}); err == nil {
		return errors.New("a client without a password is accepted")
	}
	if _, err := l.takeSnapshot(ctx, "by-root", l.ns); err != nil {
		return err
	}
	job := &batchv1.Job{}
	if err := l.Client.Get(ctx, client.ObjectKey{Namespace: l.ns, Name: "by-root-snapshot"}, job); err != nil {
		return err
	}
	env := map[string]corev1.EnvVar{}
	for _, e := range job.Spec.Template.Spec.Containers[0].Env {
		env[e.Name] = e
	}
	password := env["ETCD_PASSWORD"].ValueFrom
	fromSecret := password != nil && password.SecretKeyRef != nil
	isRootPassword := fromSecret && password.SecretKeyRef.Name == rootSecret && password.SecretKeyRef.Key == "password"
	if env["ETCD_USERNAME"].Value != "root" || !isRootPassword {
		return fmt.Errorf("the Job's environment is %s", describe(env))
	}
	return l.tryRead(ctx, caller{password: rootPassword})
}

// savedWithAuth returns a snapshot of a cluster that requires the root password.
func (l *fixture) savedWithAuth(ctx context.Context) (*savedSnapshot, error) {
	if l.save == nil {
		if err := l.ensureAuthEnabled(ctx); err != nil {
			return nil, err
		}
	}
	return l.saved(ctx)
}

func authRequiredNotConfigured(ctx context.Context, l *fixture) error {
	s, err := l.savedWithAuth(ctx)
	if err != nil {
		return err
	}
	c, err := l.recreate(ctx, withoutCertificates(l.fromObject(s.key, 1)))
	if err != nil {
		return err
	}
	abandoned := func() error {
		err := errors.Join(l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonAuthRequiredNotConfigured),
			l.condition(ctx, c, etcdv1alpha2.ConditionDegraded, etcdv1alpha2.ReasonAuthRequiredNotConfigured))
		if err == nil && c.Status.ClusterID != "" {
			err = errors.New("the cluster is discovered")
		}
		return err
	}
	return errors.Join(l.until(ctx, "AuthRequiredNotConfigured", abandoned), l.consistently(ctx, "AuthRequiredNotConfigured", abandoned))
}

func restoredAuthNeedsCertificate(ctx context.Context, l *fixture) error {
	s, err := l.savedWithAuth(ctx)
	if err != nil {
		return err
	}
	c := withoutCertificates(l.fromObject(s.key, 1))
	c.Spec.Auth = l.rootAuth()
	if c, err = l.recreate(ctx, c); err != nil {
		return err
	}
	var m *etcdv1alpha2.EtcdMember
	if err := l.until(ctx, "the seed", func() error { m, err = l.onlyMember(ctx); return err }); err != nil {
		return err
	}
	// etcd itself is running and accepts the password.
	err = l.retryCall(ctx, l.memberHost(m.Name), func(ctx context.Context, e *clientv3.Client) error { _, err := e.Get(ctx, "a"); return err })
	if err != nil {
		return err
	}
	unreachable := func() error {
		return l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonClusterUnreachable)
	}
	if err := l.until(ctx, "the operator's first attempt", unreachable); err != nil {
		return err
	}
	return l.consistently(ctx, "an undiscovered cluster", unreachable)
}

func restoredAuthKeepsPassword(ctx context.Context, l *fixture) error {
	s, err := l.savedWithAuth(ctx)
	if err != nil {
		return err
	}
	const another = "changed since"
	c := l.fromObject(s.key, 1)
	c.Spec.Auth = l.rootAuth()
	if err := l.setRootPassword(ctx, another); err != nil {
		return err
	}
	if c, err = l.recreate(ctx, c); err != nil {
		return err
	}
	if err := errors.Join(l.waitHealthy(ctx, c), l.waitAuthEnabled(ctx, c)); err != nil {
		return err
	}
	if err := errors.Join(l.tryRead(ctx, l.validCaller()), l.scale(ctx, c, 2)); err != nil {
		return err
	}
	if l.tryRead(ctx, caller{l.clientConfig, another}) == nil {
		return errors.New("the Secret's password has replaced the snapshot's")
	}
	err = l.consistently(ctx, "a healthy single-member cluster", func() error {
		_, err := l.onlyMember(ctx)
		return errors.Join(err, l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonQuorumHealthy))
	})
	if err != nil {
		return err
	}
	return errors.Join(l.setRootPassword(ctx, rootPassword), l.waitHealthy(ctx, c))
}
