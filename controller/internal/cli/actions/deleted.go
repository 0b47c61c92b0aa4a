package actions

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The Backups of a Kubernetes application with its own etcd outlive it, so those of one name can be of several
// clusters. The Backup that a RestoreJob names chooses the cluster.

// namesakes are the clusters that have had the name of one application.
type namesakes struct {
	application client.ObjectKey
	// references are the usable Backups of all of them, newest first.
	references []*backupsv1alpha1.Backup
	// deleted are the deleted clusters that have such a Backup, newest first.
	deleted []*assessment.Instance
	// current is the newest Backup of the existing application, or nil.
	current *backupsv1alpha1.Backup
	// exists means that there is an application of this name, other than one that waits for the data of a deleted one.
	exists bool
}

// readNamesakes returns the clusters of a Kubernetes application.
func (s *session) readNamesakes(ctx context.Context, application command.Target) (*namesakes, error) {
	references, err := application.References(ctx, s.client, s.namespace)
	if err != nil {
		return nil, err
	}
	n := &namesakes{application: client.ObjectKey{Namespace: s.namespace, Name: application.Kubernetes}, references: references}
	instances := assessment.Instances{}
	for _, reference := range references {
		if isOfDeletedApplication(reference) {
			instances.Add(reference)
		} else if n.current == nil {
			n.current = reference
		}
	}
	n.deleted = instances.Of(n.application)
	if len(n.deleted) == 0 {
		n.exists = true
		return n, nil
	}

	if s.awaitsData(ctx, n.application) {
		n.current = nil
		return n, nil
	}
	n.exists = n.current != nil || s.hasLaterEtcd(ctx, n.application, n.deleted[0])
	return n, nil
}

func isOfDeletedApplication(backup *backupsv1alpha1.Backup) bool {
	_, isDeleted := backupsv1alpha1.DeletedOf(backup)
	return isDeleted
}

// hasLaterEtcd reports whether an application has an own etcd that is not the one of a deleted cluster. An error is
// ignored, because the job itself finds such an application too.
func (s *session) hasLaterEtcd(ctx context.Context, application client.ObjectKey, deleted *assessment.Instance) bool {
	cluster := &etcdv1alpha2.EtcdCluster{}
	err := s.client.Get(ctx, client.ObjectKey{Namespace: application.Namespace, Name: cozystack.OwnEtcdName(application.Name)}, cluster)
	return err == nil && cluster.CreationTimestamp.After(deleted.DeletedAt.Time)
}

// awaitsData reports whether a RestoreJob has recreated an application, and has ended before its data were back.
func (s *session) awaitsData(ctx context.Context, application client.ObjectKey) bool {
	protection := &protectionv1alpha1.KubernetesProtection{}
	if err := s.client.Get(ctx, application, protection); err != nil {
		return false
	}
	return slices.ContainsFunc(protection.Status.Attention, func(p protectionv1alpha1.Problem) bool {
		return p.Reason == protectionv1alpha1.ProblemRebuildUnfinished
	})
}

// backupOf returns the Backup that stands for the last state of a deleted cluster.
func (n *namesakes) backupOf(deleted *assessment.Instance) *backupsv1alpha1.Backup {
	return n.references[slices.IndexFunc(n.references, func(b *backupsv1alpha1.Backup) bool { return b.Name == deleted.Backup })]
}

// newest returns a Backup of the newest cluster, or nil if that has none.
func (n *namesakes) newest() *backupsv1alpha1.Backup {
	if n.exists {
		return n.current
	}
	return n.backupOf(n.deleted[0])
}

// superseded returns the cluster before the newest one, unless the newest has received the data of a deleted one.
func (n *namesakes) superseded() *assessment.Instance {
	earlier := n.deleted
	if !n.exists {
		earlier = earlier[1:]
	}
	if len(earlier) == 0 || earlier[0].ReturnedAs != "" {
		return nil
	}
	newest := n.newest()
	receivedData := newest != nil && slices.ContainsFunc(earlier, func(deleted *assessment.Instance) bool {
		return deleted.ReturnedAs != "" && deleted.ReturnedAs == newest.Labels[backupsv1alpha1.LabelControlPlaneUID]
	})
	if receivedData {
		return nil
	}
	return earlier[0]
}

// chooseAmong returns a Backup of the cluster that the target means, or nil if that cluster has none.
func (r *restoration) chooseAmong(n *namesakes) (*backupsv1alpha1.Backup, error) {
	if superseded := n.superseded(); superseded != nil && r.target.Latest {
		return nil, r.ambiguousLatestError(n, superseded)
	}
	if r.target.Time.IsZero() {
		return n.newest(), nil
	}
	for _, deleted := range slices.Backward(n.deleted) {
		ranThen := !r.target.Time.After(deleted.DeletedAt.Time) || !r.target.Time.After(deleted.TakenAt.Time)
		if ranThen {
			return n.backupOf(deleted), nil
		}
	}
	return n.newest(), nil
}

// ambiguousLatestError has one command for the superseded cluster, and one for the newest.
func (r *restoration) ambiguousLatestError(n *namesakes, superseded *assessment.Instance) error {
	// The options came from flags, so flags can express them.
	flags, _ := r.jobOptions.Flags()
	commandFor := func(backup string) string {
		return r.hints.Plugin(slices.Concat([]string{"restore", backup}, flags)...)
	}

	lines := []string{
		fmt.Sprintf("--to latest is ambiguous, and nothing was changed. Kubernetes application %s was deleted, "+
			"and a later one of that name has not received its data.", n.application),
		"For the last state of the one that " + describeEnd(superseded) + ":",
		"  " + commandFor(superseded.Backup),
	}
	switch newest := n.newest(); {
	case newest == nil:
		lines = append(lines, "The later one has no Backup yet. To take one:",
			"  "+r.hints.Plugin("backup", "--wait", "--kubernetes="+n.application.Name))
	case n.exists:
		lines = append(lines, "For that of the later one, which exists now:", "  "+commandFor(newest.Name))
	default:
		lines = append(lines, "For that of the later one, which "+describeEnd(n.deleted[0])+":", "  "+commandFor(newest.Name))
	}
	return command.Errorf(command.ExitUsage, "%s", terminal.Lines(strings.Join(lines, "\n")))
}

func describeEnd(deleted *assessment.Instance) string {
	if deleted.DeletedAt.IsZero() {
		return "was last backed up at " + text.Time(deleted.TakenAt.Time)
	}
	return "was deleted at " + text.Time(deleted.DeletedAt.Time)
}

// deletedError refuses what needs a running application, and prints the command that brings the application back.
func (s *session) deletedError(n *namesakes, refused string) error {
	step := command.BringBack(n.application.Name, n.deleted[0].DeletedApplication, s.hints)
	return command.Errorf(command.ExitFailed, "%s needs a running application, and nothing was changed.\n%s\n  %s",
		refused, step.Text, step.Command)
}

// requireApplicationExists returns a deletedError if the target is a deleted Kubernetes application.
func (s *session) requireApplicationExists(ctx context.Context, target command.Target, refused string) error {
	if target.Kubernetes == "" {
		return nil
	}
	// Without permission to list Backups, the job itself reports a missing application.
	if n, err := s.readNamesakes(ctx, target); err == nil && !n.exists {
		return s.deletedError(n, refused)
	}
	return nil
}

// checkApplication finds out whether the restore has to recreate its application, and refuses it if it cannot succeed.
func (r *restoration) checkApplication(ctx context.Context) error {
	target := command.TargetOf(r.backup.Spec.ApplicationRef)
	if r.delegated() && isOfDeletedApplication(r.backup) {
		n, err := r.readNamesakes(ctx, target)
		if err != nil {
			return err
		}
		r.recreates = !n.exists
		if r.recreates && r.undeletes() {
			return r.deletedError(n, "an undelete")
		}
	}
	if r.recreates {
		return nil
	}
	return r.requireOwnEtcdServes(ctx, target)
}

// plansRecreation reports whether a dry run has passed for an application that does not exist. Such a job has no
// report, because there is no etcd to compare with. Its message says what would be created.
func plansRecreation(job *backupsv1alpha1.RestoreJob) bool {
	conditions := job.Status.Conditions
	return job.Status.Phase == backupsv1alpha1.RestoreJobSucceeded &&
		meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionApplicationRecreated) != nil &&
		meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionReported) == nil
}

// printRecreation tells the user what a restore does that recreates its application. It writes to stderr, like the
// prompt that follows.
func (r *restoration) printRecreation() {
	r.Notef("\nThis recreates the deleted Kubernetes application %s, with its data as of %s.\n",
		r.clusterName(), r.describeRestoredMoment(nil))
	r.Notef("%s\n", terminal.Yellow("It gets new workers, and the data on its disks do not return."))
}
