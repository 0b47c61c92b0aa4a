package objects

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/actions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const importFileHelp = `With --file, it makes a Backup of a file that export has written, for the etcd that the control plane uses now.
It verifies the file, uploads it, and reads it back. --class defaults to the class that the command backup would use.
Without AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and for a private store, it uses the strategy's Secret.
The exit code is 3 if the file is refused.
Only "restore BACKUP" and "undelete --backup BACKUP" use that Backup. It stays until you mark it for removal.`

// fileImport is one run of "import --file".
type fileImport struct {
	path         string
	controlPlane string
	etcd         string
}

func (f *fileImport) addFlags(cmd *cobra.Command, env *command.Env) {
	cmd.Flags().StringVar(&f.path, "file", "", "Import this `file` with one control plane, instead of searching a bucket")
	cmd.Flags().StringVar(&f.controlPlane, "control-plane", "",
		"With --file: the TenantControlPlane, as `name` or namespace/name")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", env.CompleteControlPlanes("")))
	env.AddEtcdFlag(cmd, &f.etcd)
	cmd.MarkFlagsRequiredTogether("file", "control-plane")
	for _, ofBucket := range []string{
		"mirror", "identity", "tenant", "newest", "lineage", "write-keys", importer.ShareCredentialsFlag, "json",
	} {
		cmd.MarkFlagsMutuallyExclusive("file", ofBucket)
	}
}

func (f *fileImport) run(ctx context.Context, env *command.Env, options *importer.Options, output command.Output) error {
	info, err := os.Stat(f.path)
	if err != nil {
		return command.Errorf(command.ExitNotFound, "--file: %w", err)
	}
	if !info.Mode().IsRegular() {
		return command.Errorf(command.ExitUsage, "--file %q is not a regular file: name one that export has written", f.path)
	}
	content, err := os.Open(f.path)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	if err := options.Load(); err != nil {
		return err
	}
	c, namespace, err := env.Connect()
	if err != nil {
		return err
	}
	etcd := client.ObjectKey{Namespace: namespace}
	if etcd.Name, err = command.FindEtcdOf(ctx, c, namespace, f.etcd, f.controlPlane); err != nil {
		return err
	}

	file, err := importer.VerifyFile(ctx, content)
	if err != nil {
		return command.Errorf(command.ExitFailed, "%s cannot be imported: %w", f.path, err)
	}
	controlPlane, err := f.findControlPlane(ctx, c, etcd, file)
	if err != nil {
		return err
	}
	if options.Class == "" {
		if options.Class, err = actions.ClassOf(ctx, c, etcd); err != nil {
			return err
		}
	}
	upload, err := importer.PlanUpload(ctx, c, file, etcd, options.Class)
	if err != nil {
		return err
	}

	hints := hint.NewScope(env.Flags, namespace)
	name := upload.Backup.Name
	remove := hints.Kubectl("annotate", "--overwrite", command.BackupResource+"/"+name, backupsv1alpha1.AnnotationRemove+"=true")
	if !options.DryRun {
		err = runUpload(ctx, c, options, upload)
	}
	switch {
	case errors.Is(err, importer.ErrUnfinished):
		return fmt.Errorf("%w\nRun the command again, or delete Backup %s and what was uploaded:\n  %s", err, name, remove)
	case err != nil:
		return options.Explain(err)
	case output != "":
		upload.Backup.SetGroupVersionKind(backupsv1alpha1.GroupVersion.WithKind("Backup"))
		return env.PrintAs(output, upload.Backup)
	case options.DryRun:
		env.Printf("The file is intact, and would become Backup %s in %s. Nothing was created.\n", name, upload.Object.URI())
		return nil
	}

	env.Printf("Backup %s has control plane %s as of %s.\nIt is Ready: the file was verified, and read back from %s.\n\n",
		name, file.QualifiedName(), text.ExactTime(file.Time), upload.Object.URI())
	restore := []string{"restore", name}
	if kamaji.SchemaOf(controlPlane).Prefix() != file.Prefix {
		restore = append(restore, "--from-prefix", file.Prefix)
	}
	hint.Step{Text: "To restore the control plane from it:", Command: hints.Plugin(restore...)}.Print(env.Printf, "")
	hint.Step{Text: "It never expires. To delete it and its objects in the store:", Command: remove}.Print(env.Printf, "")
	return nil
}

// findControlPlane returns the control plane that the user has named, if the file is of it, and it uses the etcd.
func (f *fileImport) findControlPlane(
	ctx context.Context, c client.Reader, etcd client.ObjectKey, file *importer.File,
) (*kamajiv1alpha1.TenantControlPlane, error) {
	name := file.QualifiedName()
	named := strings.Trim(f.controlPlane, "/ ")
	if named != name && named != file.Name {
		return nil, command.Errorf(command.ExitFailed, "%s has control plane %s, but --control-plane is %q. "+
			"Only a control plane of the same namespace and name gets its data", f.path, name, f.controlPlane)
	}

	finder := &kamaji.Finder{Reader: deps.Uncached{Reader: c}}
	stores, users, err := finder.ControlPlanes(ctx, etcd.Namespace, etcd.Name)
	if err != nil {
		return nil, err
	}
	// The file must not decide between the control planes of two customers.
	for i := range users {
		if other := kamaji.QualifiedName(&users[i]); users[i].Name == named && other != name {
			return nil, command.Errorf(command.ExitUsage, "--control-plane %s also names %s, but %s has %s. "+
				"If that is the one you mean, write --control-plane %s", named, other, f.path, name, name)
		}
	}

	controlPlane := &kamajiv1alpha1.TenantControlPlane{}
	err = c.Get(ctx, client.ObjectKey{Namespace: file.Namespace, Name: file.Name}, controlPlane)
	if client.IgnoreNotFound(err) != nil {
		return nil, err
	}
	if err != nil {
		return nil, command.Errorf(command.ExitNotFound, "TenantControlPlane %s does not exist. Create it with 0 replicas "+
			"and spec.dataStoreSchema: %s, and import again", name, strings.Trim(file.Prefix, "/"))
	}

	dataStore := &kamajiv1alpha1.DataStore{Name: recovery.Describe(controlPlane).DataStore}
	if slices.Contains(stores, dataStore.Name) {
		return controlPlane, nil
	}
	advice := "Select the etcd of that DataStore with -n and --etcd"
	// The DataStore only improves the advice.
	_ = c.Get(ctx, client.ObjectKeyFromObject(dataStore), dataStore)
	if used := kamaji.ClusterOf(dataStore); used.Name != "" {
		advice = fmt.Sprintf("Import the file with -n %s --etcd %s", used.Namespace, used.Name)
	}
	return nil, command.Errorf(command.ExitFailed, "control plane %s does not use etcd %s, but DataStore %q. "+
		"%s, or wait if Kamaji is moving it here", name, etcd.String(), dataStore.Name, advice)
}

// runUpload uploads with the S3 credentials in the environment, or else with those in the strategy's Secret. A private
// store always uses its Secret.
func runUpload(ctx context.Context, c client.Reader, options *importer.Options, upload *importer.Upload) error {
	if upload.Object.Private {
		bucket, err := options.OpenPrivate(ctx, c, upload.Object.Folder(), options.ClassEndpoint())
		if err != nil {
			return err
		}
		return upload.Run(ctx, bucket)
	}
	creds, err := importer.EnvironmentCredentials()
	if os.Getenv(etcdv1alpha2.AccessKeyIDKey) == "" && os.Getenv(etcdv1alpha2.SecretAccessKeyKey) == "" {
		secret := client.ObjectKey{Namespace: upload.Backup.Namespace, Name: upload.Object.CredentialsSecretName}
		if creds, err = importer.SecretCredentials(ctx, c, secret); err != nil {
			err = fmt.Errorf("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set: %w", err)
		}
	}
	if err != nil {
		return err
	}
	return upload.Run(ctx, options.Store(upload.Object.Folder(), options.ClassEndpoint(), creds))
}
