package contract

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

func snapshotFacts(t *Target) []Fact {
	facts := []Fact{
		{
			"snapshot-stores",
			"A snapshot goes through Pending, Started and Complete with the reasons JobCreated and SnapshotStored. " +
				"status.artifact matches the object, which ends with etcd's hash.",
			snapshotStores,
		},
		{
			"snapshot-pods-carry-label",
			"The Job has 3 retries and 30 minutes. It and its Pods have the cluster label and remain after completion.",
			snapshotPodsCarryLabel,
		},
		{
			"snapshot-key-is-prefix",
			"The destination key is a prefix: a slash is appended unless it ends in one, and nothing is trimmed.",
			snapshotKeyIsPrefix,
		},
		{
			"snapshot-never-overwrites",
			"An object of another snapshot is not overwritten: the Job fails.",
			snapshotNeverOverwrites,
		},
		{
			"snapshot-wrong-credentials",
			"Wrong credentials result in Failed/JobFailed after the backoff, with a message that omits the cause.",
			snapshotWrongCredentials,
		},
		{
			"snapshot-without-cluster",
			"A snapshot of a missing cluster fails immediately with ClusterNotFound.",
			snapshotWithoutCluster,
		},
	}
	if t.Store.Denying != "" {
		facts = append(facts, Fact{
			"snapshot-needs-list",
			"The agent first checks whether the object exists, so credentials without permission to list fail on a new key.",
			snapshotNeedsList,
		})
	}
	// These run last, because they leave a certificate that breaks the other facts.
	return append(facts,
		Fact{
			"snapshot-hangs-without-name",
			"A server certificate without etcd-client.<ns>.svc makes the snapshot hang in Started.",
			snapshotHangsWithoutName,
		},
		Fact{
			"snapshot-job-lost",
			"A Job that is deleted before it finishes is not recreated: the snapshot fails with SnapshotJobLost.",
			snapshotJobLost,
		},
	)
}

// location returns the S3 location of a key in the target's bucket.
func (l *fixture) location(key string) *etcdv1alpha2.S3Location {
	return &etcdv1alpha2.S3Location{
		Endpoint: l.Store.Inside, Bucket: l.Store.Bucket, Key: key, Region: l.Store.Region, ForcePathStyle: true,
		CredentialsSecretRef: corev1.LocalObjectReference{Name: credsSecret},
	}
}

func (l *fixture) snapshot(ctx context.Context, name, cluster, key string) (*etcdv1alpha2.EtcdSnapshot, error) {
	return l.snapshotTo(ctx, name, cluster, l.location(key))
}

func (l *fixture) snapshotTo(ctx context.Context, name, cluster string, to *etcdv1alpha2.S3Location) (*etcdv1alpha2.EtcdSnapshot, error) {
	s := &etcdv1alpha2.EtcdSnapshot{Namespace: l.ns, Name: name}
	s.Spec.ClusterRef.Name = cluster
	s.Spec.Destination.S3 = to
	return s, l.Client.Create(ctx, s)
}

// takeSnapshot creates a snapshot and waits until it is complete.
func (l *fixture) takeSnapshot(ctx context.Context, name, key string) (*etcdv1alpha2.EtcdSnapshot, error) {
	s, err := l.snapshot(ctx, name, clusterName, key)
	if err != nil {
		return nil, err
	}
	return s, l.waitPhase(ctx, s, etcdv1alpha2.SnapshotComplete, etcdv1alpha2.ReasonSnapshotStored)
}

func (l *fixture) waitPhase(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot, phase etcdv1alpha2.EtcdSnapshotPhase, reason string) error {
	return l.waitPhaseWithin(ctx, 2*l.Patience, s, phase, reason)
}

func (l *fixture) waitPhaseWithin(ctx context.Context, limit time.Duration, s *etcdv1alpha2.EtcdSnapshot,
	phase etcdv1alpha2.EtcdSnapshotPhase, reason string) error {
	return l.within(ctx, limit, "snapshot "+string(phase), func() error {
		if err := l.Client.Get(ctx, client.ObjectKeyFromObject(s), s); err != nil {
			return err
		}
		cond := meta.FindStatusCondition(s.Status.Conditions, etcdv1alpha2.ConditionReady)
		if s.Status.Phase != phase || cond == nil || cond.Reason != reason {
			err := fmt.Errorf("phase %s, %s", s.Status.Phase, describe(cond))
			if s.Status.Phase == etcdv1alpha2.SnapshotComplete || s.Status.Phase == etcdv1alpha2.SnapshotFailed {
				return poll.PermanentError{Err: err}
			}
			return err
		}
		return nil
	})
}

func (l *fixture) object(ctx context.Context, key string) ([]byte, map[string]string, error) {
	o, err := l.Store.Client().GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String(l.Store.Bucket), Key: aws.String(key)})
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = o.Body.Close() }()
	b, err := io.ReadAll(o.Body)
	return b, o.Metadata, err
}

func (l *fixture) store(ctx context.Context, key string, content []byte, metadata map[string]string) error {
	_, err := l.Store.Client().PutObject(ctx, &s3.PutObjectInput{
		Bucket: aws.String(l.Store.Bucket), Key: aws.String(key), Body: bytes.NewReader(content), Metadata: metadata,
	})
	return err
}

func snapshotStores(ctx context.Context, l *fixture) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	if err := l.put(ctx, "a", "1"); err != nil {
		return err
	}
	var seen []string
	s := &etcdv1alpha2.EtcdSnapshot{}
	create := func() error { _, err := l.snapshot(ctx, "plain", clusterName, l.ns); return err }
	err := l.watchUntil(ctx, &etcdv1alpha2.EtcdSnapshotList{}, create, func(o client.Object) (bool, error) {
		now, ok := o.(*etcdv1alpha2.EtcdSnapshot)
		if !ok || now.Name != "plain" {
			return false, nil
		}
		s = now
		var state strings.Builder
		state.WriteString(string(s.Status.Phase))
		for _, c := range s.Status.Conditions {
			state.WriteString("/" + c.Type + "=" + string(c.Status) + "/" + c.Reason)
		}
		if len(seen) == 0 || seen[len(seen)-1] != state.String() {
			seen = append(seen, state.String())
		}
		return s.Status.Phase == etcdv1alpha2.SnapshotComplete || s.Status.Phase == etcdv1alpha2.SnapshotFailed, nil
	})
	if err != nil {
		return err
	}
	history := strings.Join(seen, " ")
	if want := "Started/Ready=False/JobCreated Complete/Ready=True/SnapshotStored"; !strings.HasSuffix(history, want) {
		return fmt.Errorf("states %s", history)
	}
	return l.checkArtifact(ctx, s, l.ns+"/plain.db")
}

func (l *fixture) checkArtifact(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot, key string) error {
	content, metadata, err := l.object(ctx, key)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(content)
	database := content[:len(content)-sha256.Size]
	hash := content[len(content)-sha256.Size:]
	inner := sha256.Sum256(database)
	a := s.Status.Artifact
	switch {
	case a == nil:
		return errors.New("no artifact")
	case a.URI != "s3://"+l.Store.Bucket+"/"+key:
		return fmt.Errorf("uri %q", a.URI)
	case a.SizeBytes != int64(len(content)) || a.Checksum != "sha256:"+hex.EncodeToString(sum[:]):
		return fmt.Errorf("artifact %+v of %d bytes with sha256 %x", *a, len(content), sum)
	case len(content)%512 != sha256.Size || !bytes.Equal(hash, inner[:]):
		return fmt.Errorf("%d bytes do not end with the hash of the rest", len(content))
	case metadata["etcd-snapshot-uid"] != string(s.UID):
		return fmt.Errorf("user metadata %v", metadata)
	}
	return nil
}

func snapshotPodsCarryLabel(ctx context.Context, l *fixture) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	if _, err := l.takeSnapshot(ctx, "labelled", l.ns); err != nil {
		return err
	}
	return l.consistently(ctx, "the finished Job and its Pod", func() error {
		job := &batchv1.Job{}
		pods := &corev1.PodList{}
		if err := l.Client.Get(ctx, client.ObjectKey{Namespace: l.ns, Name: "labelled-snapshot"}, job); err != nil {
			return err
		}
		labels := client.MatchingLabels{etcdv1alpha2.LabelCluster: clusterName, batchv1.JobNameLabel: job.Name}
		if err := l.Client.List(ctx, pods, client.InNamespace(l.ns), labels); err != nil {
			return err
		}
		members, err := l.memberPods(ctx)
		if err != nil {
			return err
		}
		jobIsRight := job.Labels[etcdv1alpha2.LabelCluster] == clusterName && *job.Spec.TTLSecondsAfterFinished == 600
		if len(pods.Items) != 1 || len(members) != 1 || !jobIsRight {
			return fmt.Errorf("%d Pods of the Job with the label, %d of members, Job labels %v", len(pods.Items), len(members), job.Labels)
		}
		retries := ptr.Deref(job.Spec.BackoffLimit, 0)
		deadline := ptr.Deref(job.Spec.ActiveDeadlineSeconds, 0)
		if retries != 3 || deadline != 1800 {
			return fmt.Errorf("the Job's limits are %v retries and %v s, not 3 and 1800", retries, deadline)
		}
		return nil
	})
}

func snapshotKeyIsPrefix(ctx context.Context, l *fixture) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	for i, c := range []struct{ prefix, want string }{
		{l.ns, l.ns + "/s0.db"}, {l.ns + "/", l.ns + "/s1.db"}, {l.ns + "//", l.ns + "//s2.db"}, {"/" + l.ns, "/" + l.ns + "/s3.db"},
		{"", "s4.db"},
	} {
		name := fmt.Sprintf("s%d", i)
		if c.prefix == "" {
			name = "s4-" + l.ns
			c.want = name + ".db"
		}
		s, err := l.takeSnapshot(ctx, name, c.prefix)
		if err != nil {
			return fmt.Errorf("prefix %q: %w", c.prefix, err)
		}
		if got := s.Status.Artifact.URI; got != "s3://"+l.Store.Bucket+"/"+c.want {
			return fmt.Errorf("prefix %q gives %s", c.prefix, got)
		}
	}
	return nil
}

func snapshotNeverOverwrites(ctx context.Context, l *fixture) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	key := l.ns + "/taken.db"
	if err := l.store(ctx, key, []byte("other"), map[string]string{"etcd-snapshot-uid": "another-snapshot"}); err != nil {
		return err
	}
	s, err := l.snapshot(ctx, "taken", clusterName, l.ns)
	if err != nil {
		return err
	}
	if err := l.waitPhase(ctx, s, etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed); err != nil {
		return err
	}
	if content, _, err := l.object(ctx, key); err != nil || string(content) != "other" {
		return fmt.Errorf("the other object holds %d bytes now: %w", len(content), err)
	}
	return nil
}

func snapshotWrongCredentials(ctx context.Context, l *fixture) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	wrong := map[string][]byte{etcdv1alpha2.AccessKeyIDKey: []byte(l.Store.AccessKey), etcdv1alpha2.SecretAccessKeyKey: []byte("wrong")}
	to := l.location(l.ns)
	to.CredentialsSecretRef.Name = "wrong-creds"
	if err := l.writeSecret(ctx, to.CredentialsSecretRef.Name, wrong); err != nil {
		return err
	}
	return l.failsQuietly(ctx, "wrong-credentials", to)
}

func (l *fixture) failsQuietly(ctx context.Context, name string, to *etcdv1alpha2.S3Location) error {
	s, err := l.snapshotTo(ctx, name, clusterName, to)
	if err != nil {
		return err
	}
	if err := l.waitPhase(ctx, s, etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed); err != nil {
		return err
	}
	job := &batchv1.Job{}
	if err := l.Client.Get(ctx, client.ObjectKey{Namespace: l.ns, Name: name + "-snapshot"}, job); err != nil {
		return err
	}
	message := s.Status.Conditions[0].Message
	if job.Status.Failed != 4 || s.Status.Artifact != nil || message != "snapshot job failed" {
		return fmt.Errorf("%d failed Pods, artifact %v, message %q", job.Status.Failed, s.Status.Artifact, message)
	}
	return nil
}

func snapshotNeedsList(ctx context.Context, l *fixture) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	to := l.location(l.ns)
	to.Endpoint = l.Store.Denying
	return l.failsQuietly(ctx, "no-list", to)
}

func snapshotWithoutCluster(ctx context.Context, l *fixture) error {
	s, err := l.snapshot(ctx, "no-cluster", "missing", l.ns)
	if err != nil {
		return err
	}
	return l.waitPhase(ctx, s, etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonClusterNotFound)
}

// dropServiceName removes the name that snapshot Jobs dial from the server certificate.
func (l *fixture) dropServiceName(ctx context.Context) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	dialled := l.serviceHost()
	if !slices.Contains(l.serverNames, dialled) {
		return nil
	}
	l.serverNames = without(l.serverNames, dialled)
	return l.rotateServerCert(ctx)
}

// hangingSnapshot creates a snapshot of a cluster whose server certificate lacks the name that the Job dials.
func (l *fixture) hangingSnapshot(ctx context.Context, name string) (*etcdv1alpha2.EtcdSnapshot, func() error, error) {
	if err := l.dropServiceName(ctx); err != nil {
		return nil, nil, err
	}
	s, err := l.snapshot(ctx, name, clusterName, l.ns)
	started := func() error {
		if err := l.Client.Get(ctx, client.ObjectKeyFromObject(s), s); err != nil {
			return err
		}
		err := fmt.Errorf("phase %s, %s", s.Status.Phase, describe(s.Status.Conditions))
		switch {
		case s.Status.Phase == etcdv1alpha2.SnapshotComplete:
			return poll.PermanentError{Err: err}
		case s.Status.Phase != etcdv1alpha2.SnapshotStarted || s.Status.Conditions[0].Reason != etcdv1alpha2.ReasonJobCreated:
			return err
		}
		return nil
	}
	if err == nil {
		err = l.until(ctx, "Started", started)
	}
	return s, started, err
}

func snapshotHangsWithoutName(ctx context.Context, l *fixture) error {
	_, started, err := l.hangingSnapshot(ctx, "hanging")
	if err != nil {
		return err
	}
	return l.consistently(ctx, "Started", started)
}

func snapshotJobLost(ctx context.Context, l *fixture) error {
	s, _, err := l.hangingSnapshot(ctx, "lost")
	if err != nil {
		return err
	}
	job := &batchv1.Job{Namespace: l.ns, Name: s.Name + "-snapshot"}
	if err := l.Client.Delete(ctx, job, client.PropagationPolicy(metav1.DeletePropagationBackground)); err != nil {
		return err
	}
	return l.waitPhase(ctx, s, etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonSnapshotJobLost)
}
