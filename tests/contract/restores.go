package contract

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

func restoreFacts(t *Target) []Fact {
	facts := []Fact{
		{
			"restore-recovers-keys",
			"Each member of a restored cluster has the snapshot's keys at exactly its revision, and the cluster ID is new. " +
				"A watch resumed at a later revision hangs silently.",
			restoreRecoversKeys,
		},
		{
			"staged-snapshot-restores",
			"A staged snapshot with a bumped revision and older revisions marked compacted can be restored. " +
				"Each member has the keys at the bumped revision, and a resumed watch is cancelled immediately.",
			stagedSnapshotRestores,
		},
		{
			"restore-takes-bare-database",
			"A database file without the trailing hash is accepted as a source.",
			restoreTakesBareDatabase,
		},
		{
			"restore-has-two-init-containers",
			"The seed's Pod runs install-tools in the operator's image, and then restore in etcd's image. Neither has limits.",
			restoreHasTwoInitContainers,
		},
		{
			"restored-seed-needs-no-object",
			"The init container of a recreated seed Pod keeps existing data, so the S3 object is not read again while the volume exists.",
			restoredSeedNeedsNoObject,
		},
		credentialsFact(t),
		{
			"restored-seed-drops-source",
			"After spec.restore is removed from the EtcdMember, " +
				"a recreated seed Pod starts from its volume without the credentials Secret, and the operator does not set the field again.",
			restoredSeedDropsSource,
		},
		{
			"restore-from-missing-object",
			"If the object is missing, the seed's init container fails repeatedly, " +
				"and the cluster reports only WaitingForSeed and ClusterUnreachable.",
			restoreFromMissingObject,
		},
		{
			"restore-refuses-memory",
			"A restore onto memory storage is rejected at creation.",
			restoreRefusesMemory,
		},
	}
	if t.OtherMinor != "" {
		facts = append(facts, Fact{
			"restore-takes-other-minor",
			"A snapshot of another minor version is restored too, because the init container uses the etcdutl of etcd's image.",
			restoreTakesOtherMinor,
		})
	}
	return facts
}

func credentialsFact(t *Target) Fact {
	if t.RestoresOnce {
		return Fact{
			"restored-seed-needs-no-credentials",
			"A recreated seed Pod has no init containers, so it starts without the credentials Secret.",
			restoredSeedNeedsNoCredentials,
		}
	}
	return Fact{
		"restored-seed-needs-credentials",
		"EtcdMember.spec.restore is never cleared: a recreated seed Pod does not start without the credentials Secret, and quorum is lost.",
		restoredSeedNeedsCredentials,
	}
}

// savedSnapshot is a snapshot of a cluster with one key, which was changed afterwards.
type savedSnapshot struct {
	key, clusterID string
	revision, last int64 // of the snapshot, and of the cluster after it
}

// saved returns the snapshot that restores use, and takes it on the first call.
func (l *fixture) saved(ctx context.Context) (*savedSnapshot, error) {
	if l.save != nil {
		return l.save, nil
	}
	c, err := l.ensureCluster(ctx, 1)
	if err != nil {
		return nil, err
	}
	s := &savedSnapshot{key: l.ns + "/saved.db", clusterID: c.Status.ClusterID}
	revision := func(to *int64) error {
		return l.retryCall(ctx, l.serviceHost(), func(ctx context.Context, e *clientv3.Client) error {
			got, err := e.Get(ctx, "a")
			if err == nil {
				*to = got.Header.Revision
			}
			return err
		})
	}
	if err := errors.Join(l.put(ctx, "a", "kept"), revision(&s.revision)); err != nil {
		return nil, err
	}
	if _, err := l.takeSnapshot(ctx, "saved", l.ns); err != nil {
		return nil, err
	}
	if err := errors.Join(l.put(ctx, "a", "lost"), revision(&s.last)); err != nil {
		return nil, err
	}
	l.save = s
	return s, nil
}

// restore deletes the cluster and recreates it from an S3 object.
func (l *fixture) restore(ctx context.Context, key string, replicas int32) (*etcdv1alpha2.EtcdCluster, error) {
	return l.recreate(ctx, l.fromObject(key, replicas))
}

func (l *fixture) recreate(ctx context.Context, c *etcdv1alpha2.EtcdCluster) (*etcdv1alpha2.EtcdCluster, error) {
	if err := l.deleteCluster(ctx); err != nil {
		return nil, err
	}
	return c, l.Client.Create(ctx, c)
}

func (l *fixture) fromObject(key string, replicas int32) *etcdv1alpha2.EtcdCluster {
	c := l.cluster(replicas)
	source := etcdv1alpha2.SnapshotLocation{S3: l.location(key)}
	c.Spec.Bootstrap = &etcdv1alpha2.BootstrapSpec{Restore: &etcdv1alpha2.RestoreSpec{Source: source}}
	return c
}

// checkData checks that each member has the saved key at the revision, and the same hash.
func (l *fixture) checkData(ctx context.Context, revision int64) error {
	ms, err := l.members(ctx)
	if err != nil {
		return err
	}
	hashes := map[uint32]bool{}
	for _, m := range ms {
		if m.Spec.Bootstrap != (m.Spec.Restore != nil) {
			return fmt.Errorf("member %s: bootstrap %v, restore %v", m.Name, m.Spec.Bootstrap, m.Spec.Restore != nil)
		}
		host := l.memberHost(m.Name)
		err := l.retryCall(ctx, host, func(ctx context.Context, e *clientv3.Client) error {
			got, err := e.Get(ctx, "\x00", clientv3.WithFromKey())
			if err != nil {
				return err
			}
			hasKey := len(got.Kvs) == 1 && string(got.Kvs[0].Key) == "a" && string(got.Kvs[0].Value) == "kept"
			if !hasKey || got.Header.Revision != revision {
				return poll.PermanentError{Err: fmt.Errorf("member %s has %v at revision %d, not %d", m.Name, got.Kvs, got.Header.Revision, revision)}
			}
			hash, err := e.HashKV(ctx, "https://"+host+":2379", revision)
			if err == nil {
				hashes[hash.Hash] = true
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if len(hashes) != 1 {
		return fmt.Errorf("%d members have %d different hashes", len(ms), len(hashes))
	}
	return nil
}

// resumeWatch watches the key from after the given revision and then changes it. The response is zero if nothing arrives in time.
func (l *fixture) resumeWatch(ctx context.Context, after int64, within time.Duration) (answer clientv3.WatchResponse, err error) {
	e, err := l.etcd(ctx, l.serviceHost(), l.validCaller())
	if err != nil {
		return answer, err
	}
	defer func() { _ = e.Close() }()
	watching, stop := context.WithTimeout(ctx, within)
	defer stop()
	answers := e.Watch(watching, "a", clientv3.WithRev(after+1))
	err = l.put(ctx, "a", "changed")
	return <-answers, err
}

func restoreRecoversKeys(ctx context.Context, l *fixture) error {
	s, err := l.saved(ctx)
	if err != nil {
		return err
	}
	c, err := l.restore(ctx, s.key, 2)
	if err != nil {
		return err
	}
	if err := errors.Join(l.waitHealthy(ctx, c), l.checkData(ctx, s.revision)); err != nil {
		return err
	}
	if c.Status.ClusterID == s.clusterID {
		return fmt.Errorf("the cluster ID is still %s", c.Status.ClusterID)
	}
	answer, err := l.resumeWatch(ctx, s.last, l.Quiet)
	if err != nil {
		return err
	}
	if len(answer.Events) > 0 || answer.Canceled {
		return fmt.Errorf("the resumed watch returns %+v", answer)
	}
	return nil
}

func restoreTakesBareDatabase(ctx context.Context, l *fixture) error {
	s, err := l.saved(ctx)
	if err != nil {
		return err
	}
	content, _, err := l.object(ctx, s.key)
	if err != nil {
		return err
	}
	bare := l.ns + "/bare.db"
	if err := l.store(ctx, bare, content[:len(content)-sha256.Size], nil); err != nil {
		return err
	}
	c, err := l.restore(ctx, bare, 1)
	if err != nil {
		return err
	}
	err = l.until(ctx, "a restored seed", func() error {
		seed, err := l.initState(ctx)
		switch {
		case err != nil:
			return err
		case seed.RestartCount > 0, seed.State.Terminated != nil && seed.State.Terminated.ExitCode != 0:
			return poll.PermanentError{Err: fmt.Errorf("the init container fails: %s", describe(seed.State))}
		case seed.State.Terminated == nil:
			return fmt.Errorf("the init container: %s", describe(seed.State))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return l.waitHealthy(ctx, c)
}

// initState returns the state of the seed's init container restore.
func (l *fixture) initState(ctx context.Context) (corev1.ContainerStatus, error) {
	pods, err := l.memberPods(ctx)
	if err != nil || len(pods) != 1 || len(pods[0].Status.InitContainerStatuses) != 2 {
		return corev1.ContainerStatus{}, fmt.Errorf("%d member Pods or no init container yet: %w", len(pods), err)
	}
	return pods[0].Status.InitContainerStatuses[1], nil
}

func (l *fixture) initFails(ctx context.Context, c *etcdv1alpha2.EtcdCluster) error {
	err := l.until(ctx, "the second failure of the init container", func() error {
		s, err := l.initState(ctx)
		if err != nil || s.RestartCount < 2 {
			return fmt.Errorf("%d restarts: %w", s.RestartCount, err)
		}
		return errors.Join(l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonClusterUnreachable),
			l.condition(ctx, c, etcdv1alpha2.ConditionProgressing, etcdv1alpha2.ReasonWaitingForSeed))
	})
	if err != nil {
		return err
	}
	if len(c.Status.Conditions) != 2 || c.Status.ClusterID != "" {
		return fmt.Errorf("cluster ID %q, conditions %s", c.Status.ClusterID, describe(c.Status.Conditions))
	}
	return nil
}

func restoreFromMissingObject(ctx context.Context, l *fixture) error {
	if err := l.writeCertificates(ctx); err != nil {
		return err
	}
	c, err := l.restore(ctx, l.ns+"/nothing.db", 1)
	if err != nil {
		return err
	}
	return l.initFails(ctx, c)
}

func restoreTakesOtherMinor(ctx context.Context, l *fixture) error {
	other := *l.Target
	other.Version = l.OtherMinor
	return withFixture(ctx, &other, func(ctx context.Context, l *fixture) error {
		if _, _, err := l.restoredSeed(ctx); err != nil {
			return err
		}
		return l.checkData(ctx, l.save.revision)
	})
}

// restoredSeed provides a restored single-member cluster and returns it with its Pod.
func (l *fixture) restoredSeed(ctx context.Context) (*etcdv1alpha2.EtcdCluster, *corev1.Pod, error) {
	s, err := l.saved(ctx)
	if err != nil {
		return nil, nil, err
	}
	c := l.cluster(1)
	if err := l.Client.Get(ctx, client.ObjectKeyFromObject(c), c); err != nil || c.Spec.Bootstrap == nil || *c.Spec.Replicas != 1 {
		if c, err = l.restore(ctx, s.key, 1); err != nil {
			return nil, nil, err
		}
	}
	if err := l.waitHealthy(ctx, c); err != nil {
		return nil, nil, err
	}
	pod, _, err := l.onlyPod(ctx)
	return c, pod, err
}

func restoredSeedNeedsNoObject(ctx context.Context, l *fixture) error {
	c, pod, err := l.restoredSeed(ctx)
	if err != nil {
		return err
	}
	key := c.Spec.Bootstrap.Restore.Source.S3.Key
	content, metadata, err := l.object(ctx, key)
	if err != nil {
		return err
	}
	input := &s3.DeleteObjectInput{Bucket: aws.String(l.Store.Bucket), Key: aws.String(key)}
	if _, err := l.Store.Client().DeleteObject(ctx, input); err != nil {
		return err
	}
	err = l.recreatePod(ctx, pod.Name)
	if err == nil {
		err = l.retryCall(ctx, l.serviceHost(), func(ctx context.Context, e *clientv3.Client) error {
			got, err := e.Get(ctx, "a")
			if err == nil && len(got.Kvs) != 1 {
				err = poll.PermanentError{Err: errors.New("the key is gone")}
			}
			return err
		})
	}
	return errors.Join(err, l.store(ctx, key, content, metadata))
}

// allowDeletion is the annotation that exempts a Secret from the deletion policy of charts/etcd-controller.
const allowDeletion = "cozy-etcd.io/allow-deletion"

// deleteCredentials deletes the S3 credentials Secret and returns its data.
func (l *fixture) deleteCredentials(ctx context.Context) (map[string][]byte, error) {
	secret := &corev1.Secret{}
	if err := l.Client.Get(ctx, client.ObjectKey{Namespace: l.ns, Name: credsSecret}, secret); err != nil {
		return nil, err
	}
	kept := secret.DeepCopy()
	metav1.SetMetaDataAnnotation(&secret.ObjectMeta, allowDeletion, "true")
	return kept.Data, errors.Join(l.Client.Patch(ctx, secret, client.MergeFrom(kept)), l.Client.Delete(ctx, secret))
}

func restoredSeedNeedsCredentials(ctx context.Context, l *fixture) error {
	c, pod, err := l.restoredSeed(ctx)
	if err != nil {
		return err
	}
	credentials, err := l.deleteCredentials(ctx)
	if err != nil {
		return err
	}
	if err := l.Client.Delete(ctx, pod); err != nil {
		return err
	}
	err = l.until(ctx, "a seed that waits for the Secret", func() error {
		s, err := l.initState(ctx)
		if err != nil || s.State.Waiting == nil || s.State.Waiting.Reason != "CreateContainerConfigError" {
			return fmt.Errorf("%s: %w", describe(s.State), err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := l.writeSecret(ctx, credsSecret, credentials); err != nil {
		return err
	}
	return l.until(ctx, "a healthy cluster", func() error {
		if err := l.podsReady(ctx, 1); err != nil {
			return err
		}
		return l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonQuorumHealthy)
	})
}

func restoreRefusesMemory(ctx context.Context, l *fixture) error {
	c := l.fromObject("x.db", 1)
	c.Name = "in-memory"
	c.Spec.Storage.Medium = etcdv1alpha2.StorageMediumMemory
	if err := l.Client.Create(ctx, c); !apierrors.IsInvalid(err) {
		return fmt.Errorf("creation is not refused as invalid: %v", err) //nolint:errorlint // nil is possible
	}
	return nil
}
