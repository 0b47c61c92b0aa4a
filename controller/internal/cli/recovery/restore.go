package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// importBackup creates the Backup, under its own name unless that is taken by one that would restore something else.
func (s *session) importBackup(ctx context.Context, t *tenant) error {
	if t.resumed() {
		return nil
	}
	existing := &backupsv1alpha1.Backup{}
	for _, name := range []string{t.item.Backup, jobsOfSnapshot(t.item) + digest(t.item.Object().Bucket)[:8]} {
		taken, err := s.exists(ctx, client.ObjectKey{Namespace: t.name.Namespace, Name: name}, existing)
		if err != nil {
			return err
		}
		if !taken || t.item.ConflictWith(existing) == "" && (!s.rehearse || stagedIn(existing, t.item)) {
			t.item.Backup = name
			return s.createBackup(ctx, t)
		}
	}
	return fmt.Errorf("the name of Backup %q is taken by one of another snapshot or store: delete that object", existing.Name)
}

func (s *session) createBackup(ctx context.Context, t *tenant) error {
	if s.rehearse && s.Mirror == "" {
		if err := s.copyToStaging(ctx, t); err != nil {
			return fmt.Errorf("copy %s to BackupClass %s: %w", path.Base(t.item.Key), s.stagingClass, err)
		}
	}
	_, err := importer.Importer{Client: s.client, Credentials: s.stagingKeys.Data}.CreateBackups(ctx, []*importer.Item{t.item})
	switch {
	case err != nil:
		return err
	case t.item.Outcome == importer.Refused:
		return errors.New(t.item.Problem)
	case t.item.Outcome == importer.Imported:
		s.say(t, "imported Backup %s", t.item.Backup)
	}
	return nil
}

// restoreData creates the RestoreJob, unless an earlier run did, and follows it.
func (s *session) restoreData(ctx context.Context, t *tenant) error {
	if t.restored {
		return nil
	}
	job := t.job
	if job == nil {
		if err := s.awaitReplaceable(ctx, t); err != nil {
			return err
		}
	}
	if err := s.storePrivateKey(ctx); err != nil {
		return err
	}
	if job == nil {
		var err error
		if job, err = s.createJob(ctx, t); err != nil {
			return err
		}
	}
	t.job = job
	return s.followJob(ctx, t, job)
}

func (s *session) followJob(ctx context.Context, t *tenant, job *backupsv1alpha1.RestoreJob) error {
	s.say(t, "following %s", kinds.RefOf(job))
	phase := func(format string, args ...any) { s.say(t, strings.TrimSuffix(format, "\n"), args...) }
	last, err := follow.Follower{Env: s.Env, Client: s.client, Hints: s.hints(t), Printf: phase}.Until(ctx, job, follow.Ended)
	if err != nil {
		return fmt.Errorf("follow %s: %w", kinds.RefOf(job), err)
	}
	state := kinds.StateOf(last)
	if !dataRestored(state) {
		return fmt.Errorf("%s failed (%s): %s. Find the cause with: %s", kinds.RefOf(job), state.Reason,
			strings.TrimSuffix(state.Message, "."), s.hints(t).Plugin("why", kinds.RefOf(job).Arg()))
	}
	s.say(t, "%s", state.Message)
	return nil
}

// createJob numbers the attempts, because a RestoreJob runs only once. Two runs at the same time pick the same name, so one fails.
func (s *session) createJob(ctx context.Context, t *tenant) (*backupsv1alpha1.RestoreJob, error) {
	options := restoreflags.Options{"method": "Replace"}
	maps.Copy(options, s.restore)
	if t.data != "" { // the controller recognizes a recovery only by an etcd of another lineage
		options[restoreflags.AllowVolumeDeletion] = true
	}
	to := cmp.Or(s.to, toSnapshot)
	if t.position != nil {
		to = cmp.Or(s.to, toLatest)
	}
	if t.position.changed() { // the revision that the plan has shown, wherever the controller reads the log
		options[restoreflags.RecoveryRevision] = t.position.Recorded
	}
	raw, err := options.Raw()
	if err != nil {
		return nil, err
	}
	job := &backupsv1alpha1.RestoreJob{
		ObjectMeta: metav1.ObjectMeta{Namespace: t.name.Namespace},
		Spec:       backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: t.item.Backup}, Options: raw},
	}
	used := t.jobNames
	if t.cluster != nil {
		for _, entry := range clusterspec.History(t.cluster) { // it remembers jobs that were deleted
			used = append(used, entry.Job)
		}
	}
	for attempt := 1; job.Name == "" || slices.Contains(used, job.Name); attempt++ {
		job.Name = jobsOfTarget(t.item, to) + strconv.Itoa(attempt)
	}
	if err := s.client.Create(ctx, job); err != nil {
		return nil, fmt.Errorf("create %s: %w", kinds.RefOf(job), err)
	}
	return job, nil
}

// labelManagedBy marks the Secret with the private key as this command's, so that an administrator's is never deleted.
const labelManagedBy = "app.kubernetes.io/managed-by"

func (s *session) privateKeySecret() client.ObjectKey {
	return client.ObjectKey{Namespace: s.ControllerNamespace, Name: s.source.Mirror.IdentitySecret}
}

// storePrivateKey gives the controller the key to a mirror, unless it has one.
func (s *session) storePrivateKey(ctx context.Context) error {
	if s.Mirror == "" {
		return nil
	}
	name := s.privateKeySecret()
	labels := map[string]string{labelManagedBy: command.FieldManager}
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name, Labels: labels},
		Data:       map[string][]byte{mirrorv1alpha1.IdentityKey: s.PrivateKeys},
	}
	existing := &corev1.Secret{}
	exists, err := s.exists(ctx, name, existing)
	switch {
	case err != nil:
	case !exists:
		err = client.IgnoreAlreadyExists(s.client.Create(ctx, secret))
	case existing.Labels[labelManagedBy] == command.FieldManager && !bytes.Contains(existing.Data[mirrorv1alpha1.IdentityKey], s.PrivateKeys):
		// Another run left other keys, which its restore may still need.
		both := slices.Concat(existing.Data[mirrorv1alpha1.IdentityKey], []byte("\n"), s.PrivateKeys)
		existing.Data = map[string][]byte{mirrorv1alpha1.IdentityKey: both}
		err = s.client.Update(ctx, existing)
	}
	if err != nil {
		return fmt.Errorf("store the private key in Secret %s: %w", name, err)
	}
	return nil
}

// cleanupTimeout bounds the removal of the private key, which Ctrl-C does not interrupt.
const cleanupTimeout = 30 * time.Second

// removePrivateKey deletes the key that this or an earlier run stored, unless a recovery still needs it.
func (s *session) removePrivateKey(ctx context.Context) error {
	if s.Mirror == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	name, secret := s.privateKeySecret(), &corev1.Secret{}
	manually := hint.NewScope(s.Flags, name.Namespace).Kubectl("delete", "secret", name.Name)
	running := false
	exists, err := s.exists(ctx, name, secret)
	if err == nil && (!exists || secret.Labels[labelManagedBy] != command.FieldManager) {
		return nil
	}
	if err == nil {
		err = command.Each(ctx, s.client, &backupsv1alpha1.RestoreJobList{}, func(j *backupsv1alpha1.RestoreJob) {
			running = running || strings.HasPrefix(j.Name, jobPrefix) && !kinds.StateOf(j).Ended
		})
	}
	if err == nil && running {
		s.Notef("The private key stays in Secret %s, because a recovery is running. The next run deletes it, as does: %s\n", name, manually)
		return nil
	}
	if err == nil {
		err = client.IgnoreNotFound(s.client.Delete(ctx, secret))
	}
	if err != nil {
		return fmt.Errorf("the private key may still be in Secret %s: %w. Delete it with: %s", name, err, manually)
	}
	s.Notef("Deleted the private key from Secret %s.\n", name)
	return nil
}
