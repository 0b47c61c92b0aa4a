package delegation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const dataOnlyRemedy = "set spec.options." + joboptions.DataOnly + " to true, " +
	"which restores the data, but leaves the old kubeconfigs and tokens invalid"

// checkRebuildOptions refuses the options that the delegate would refuse, before anything is created.
func checkRebuildOptions(options restoreOptions) error {
	// The options were decoded from JSON, so they can be encoded.
	raw, _ := joboptions.Fields(options.with(joboptions.ControlPlane, "successor")).Raw()
	decoded, problem := joboptions.Parse(raw, "")
	if problem != nil {
		return fault.Terminalf(problem.Reason, "%s", problem.Message)
	}
	if decoded.Partial() || decoded.KeepRunning {
		return fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid,
			"the Backup is of a deleted cluster, which returns only as a whole: "+
				"leave out any selection, and spec.options.%s", joboptions.PauseControlPlane)
	}
	return nil
}

func (r *rebuild) refuseWithoutIdentity(job *backupsv1alpha1.RestoreJob) error {
	return fault.Terminalf(backupsv1alpha1.ReasonIdentityNotFound,
		"the CA and the values of the cluster in Backup %q were not saved: nothing was changed. "+
			"Create application %q if it does not exist, and %s", job.Spec.BackupRef.Name, r.Name, dataOnlyRemedy)
}

func (r *rebuild) refuseOtherEtcd() error {
	return fault.Terminalf(backupsv1alpha1.ReasonAnotherCluster,
		"application %q has no etcd of its own: nothing was changed. Delete it, and repeat the restore", r.Name)
}

// checkSameCluster refuses an application that lacks the predecessor's CA. It reports false if there is no CA yet.
func (rc *restoreContext) checkSameCluster(ctx context.Context) (known bool, err error) {
	r := rc.rebuild
	if r.identity == nil {
		return false, r.refuseWithoutIdentity(rc.job)
	}
	live, err := cozystack.ReadSecrets(ctx, rc.Uncached, r.Namespace, []string{cozystack.CASecret(r.release().Name)})
	if err != nil || len(live) == 0 {
		return false, err
	}
	if cozystack.SameCA(live[0], caOf(r.identity)) {
		return true, nil
	}

	deletion := "delete that application"
	if manager := cozystack.GitOpsManager(r.helmRelease); manager != "" {
		deletion = "suspend " + manager + ", which would create it again, delete that application"
	}
	return false, fault.Terminalf(backupsv1alpha1.ReasonAnotherCluster,
		"application %q is another cluster than the one in Backup %q, because it has another CA: nothing was changed. "+
			"Either %s and repeat the restore, or %s", r.Name, rc.job.Spec.BackupRef.Name, deletion, dataOnlyRemedy)
}

// checkDisks refuses to recreate an application whose disks only a Backup of Cozystack's has. That Backup can be restored
// only while the application does not exist.
func (rc *restoreContext) checkDisks(ctx context.Context, options restoreOptions) error {
	r := rc.rebuild
	for _, backup := range cozystack.DiskBackups(r.backups, r.Name) {
		ofSameCluster := backup.ControlPlaneUID == r.controlPlane.UID
		if !ofSameCluster {
			other, err := rc.identityOf(ctx, r.ObjectKey, backup.ControlPlaneUID)
			if err != nil {
				return err
			}
			ofSameCluster = other != nil && cozystack.SameCA(caOf(other), caOf(r.identity))
		}
		if !ofSameCluster {
			continue
		}
		missing, err := cozystack.MissingDisks(ctx, rc.Uncached, r.Namespace, r.disksInState(options, backup.Disks))
		if err != nil {
			return err
		}
		if len(missing) > 0 {
			return rc.refuseMissingDisks(backup.Name, len(missing))
		}
	}
	return nil
}

// disksInState returns those of some disks whose volumes the restored state may have. Only the last state before the
// deletion is known without reading a snapshot, which the delegate does after the application was created.
func (r *rebuild) disksInState(options restoreOptions, disks []string) []string {
	target, _ := options.recoveryTarget()
	isLastState := !target.Time.IsZero() && target.Time.Equal(r.identity.LastMoment())
	if !isLastState || r.identity.Deletion.Claims == nil {
		return disks
	}
	deletedEarlier := func(disk string) bool { return !slices.Contains(r.identity.Deletion.Claims, disk) }
	return slices.DeleteFunc(slices.Clone(disks), deletedEarlier)
}

func (rc *restoreContext) refuseMissingDisks(backup string, missing int) error {
	r := rc.rebuild
	theirs := fmt.Sprintf(`{"apiVersion":%q,"kind":"RestoreJob","metadata":{"generateName":"%s-disks-"},"spec":{"backupRef":{"name":%q}}}`,
		backupsv1alpha1.GroupVersion.String(), r.Name, backup)

	options := joboptions.FieldsOf(rc.job)
	delete(options, joboptions.DryRun)
	flags, _ := options.Flags()
	ours := slices.Concat([]string{"restore", rc.job.Spec.BackupRef.Name, "--kubernetes=" + r.Name}, flags, []string{"-n", r.Namespace})
	for i, word := range ours {
		ours[i] = text.ShellQuote(word)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonDisksMissing,
		"%s of application %q went with it, and Cozystack restores disks only before the application exists again: "+
			"nothing was changed. First restore its Backup %q: echo %s | kubectl -n %s create -f - . "+
			"When that has succeeded, run: kubectl cozy-etcd %s . To go without the disks, set spec.options.%s to true",
		text.Count(missing, "disk"), r.Name, backup, text.ShellQuote(theirs), r.Namespace, strings.Join(ours, " "),
		joboptions.AllowMissingDisks)
}

// findMissingSecrets returns the saved Secrets that do not exist. The CA is the last, so an application that has it has
// the others too. A Secret with other content is never overwritten.
func (rc *restoreContext) findMissingSecrets(ctx context.Context) ([]*corev1.Secret, error) {
	r := rc.rebuild
	var missing []*corev1.Secret
	for _, name := range slices.Backward(cozystack.IdentitySecrets(r.release().Name)) {
		stored, saved := r.identity.Secret(name)
		if !saved {
			continue
		}
		secret, _ := cozystack.NewIdentitySecret(r.release(), stored)
		live, err := cozystack.ReadSecrets(ctx, rc.Uncached, r.Namespace, []string{name})
		if err != nil {
			return nil, err
		}
		if len(live) == 0 {
			missing = append(missing, secret)
			continue
		}
		for key, value := range secret.Data {
			if !bytes.Equal(live[0].Data[key], value) {
				return nil, fault.Terminalf(backupsv1alpha1.ReasonAnotherCluster,
					"Secret %s is not the one that application %q had: nothing was changed. "+
						"If no other application uses it, have an administrator delete it, and repeat the restore", name, r.Name)
			}
		}
	}
	return missing, nil
}

// tryCreation creates the Secrets and the application in a dry run. The application has its own replicas there, so that
// the tenant's quota is checked against them.
func (rc *restoreContext) tryCreation(ctx context.Context) error {
	r := rc.rebuild
	err := cozystack.CheckSecretPolicy(ctx, rc, r.Namespace)
	if errors.Is(err, cozystack.ErrPolicyInactive) {
		return fault.Terminalf(backupsv1alpha1.ReasonWritePolicyMissing,
			"ValidatingAdmissionPolicy %s does not confine the Secrets that the controller creates: nothing was changed. "+
				"Ask an administrator to upgrade the chart etcd-controller, which installs it", cozystack.WritePolicy)
	}
	if err != nil {
		return asRefusal(err, "the application's Secrets")
	}

	for _, secret := range r.missingSecrets {
		if err := rc.Create(ctx, secret.DeepCopy(), client.DryRunAll); client.IgnoreAlreadyExists(err) != nil {
			return asRefusal(err, "Secret "+secret.Name)
		}
	}
	application, err := r.newApplication()
	if err != nil {
		return err
	}
	return asRefusal(client.IgnoreAlreadyExists(rc.Create(ctx, application, client.DryRunAll)), fmt.Sprintf("application %q", r.Name))
}

// asRefusal makes an error terminal if the API server would repeat it. Its text is about the tenant's own objects.
func asRefusal(err error, object string) error {
	if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsForbidden(err) {
		return fault.Terminalf(backupsv1alpha1.ReasonApplicationRefused, "the API server refuses %s: %w", object, err)
	}
	return err
}
