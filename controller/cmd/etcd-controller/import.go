package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"filippo.io/age"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// importCommand is the subcommand that imports Backups from a bucket.
const importCommand = "import"

// importOptions are the flags of the import subcommand.
type importOptions struct {
	class, endpoint, tenant, identity string
	lineage                           string
	newest                            int
	dryRun, json, writeKeys           bool
}

func (i *importOptions) register(fs *flag.FlagSet) {
	fs.StringVar(&i.class, "class", "", "`name` of the BackupClass whose destination is searched (required)")
	fs.StringVar(&i.tenant, "tenant", "", "import only the snapshots of this `namespace`")
	fs.IntVar(&i.newest, "newest", 0, "import only the newest `N` snapshots of each lineage, without safety snapshots; 0 imports all")
	fs.StringVar(&i.lineage, "lineage", "", "import only the lineage with this `ID`, as shown in the LINEAGE column")
	fs.StringVar(&i.endpoint, "endpoint", "", "S3 endpoint `URL` to use instead of the strategy's, such as a port-forward")
	fs.StringVar(&i.identity, "identity", "", "age private key `file`; restores the missing CA and service-account keys of control planes")
	fs.BoolVar(&i.dryRun, "dry-run", false, "list what would be imported, and create nothing")
	fs.BoolVar(&i.json, "json", false, "print the report as JSON")
	fs.BoolVar(&i.writeKeys, "write-keys", false,
		"create the strategy's Secret with the S3 credentials from the environment in each namespace that lacks it; "+
			"users who can read Secrets there can then read the credentials")
}

// run searches the bucket and creates Backups for its snapshots.
func (i *importOptions) run(ctx context.Context, out io.Writer) error {
	if i.class == "" {
		return errors.New("--class is empty: set it to the BackupClass that created the backups")
	}
	keys := map[string][]byte{}
	for _, name := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		keys[name] = []byte(os.Getenv(name))
	}
	if name, problem := backupstrategy.CredentialsProblem(keys); problem != "" {
		return fmt.Errorf("environment variable %s %s", name, problem)
	}
	identities, err := i.identities()
	if err != nil {
		return err
	}
	config, err := ctrl.GetConfig()
	if err != nil {
		return fmt.Errorf("no API server: %w (set --kubeconfig)", err)
	}
	config.QPS = -1
	c, err := client.New(config, client.Options{Scheme: api.NewScheme()})
	if err != nil {
		return err
	}
	destinations, err := importer.LoadDestinations(ctx, c, i.class)
	if err != nil {
		return err
	}
	d, err := destinations.Bucket(i.tenant)
	if err != nil {
		return err
	}
	if i.endpoint != "" {
		d.Endpoint = i.endpoint
	}
	bucket := s3.New(s3.Config{
		Endpoint: d.Endpoint, Bucket: d.Bucket, Region: d.Region, ForcePathStyle: d.ForcePathStyle, CredentialsFrom: "the environment",
		AccessKeyID: string(keys[etcdv1alpha2.AccessKeyIDKey]), SecretAccessKey: string(keys[etcdv1alpha2.SecretAccessKeyKey]),
	})
	report := importer.Report{DryRun: i.dryRun}
	found := &importer.Inventory{Bucket: bucket, Destinations: destinations, Newest: i.newest, Namespace: i.tenant, Lineage: i.lineage}
	if report.Items, err = found.Find(ctx); err != nil {
		return i.explain(err)
	}
	report.Skipped = found.Skipped
	imp := importer.Importer{Client: c, DryRun: i.dryRun}
	if i.writeKeys {
		imp.Credentials = keys
	}
	var failed error
	report.MissingSecrets, failed = imp.CreateBackups(ctx, report.Items)
	if failed == nil && len(identities) > 0 {
		if report.ControlPlaneSecrets, failed = found.Unseal(ctx, report.Items, identities); failed == nil {
			failed = imp.CreateSecrets(ctx, report.ControlPlaneSecrets)
		}
	}
	if i.json {
		return errors.Join(failed, report.JSON(out))
	}
	return errors.Join(failed, report.Table(out))
}

// explain suggests --endpoint if the store cannot be reached: a strategy often names a Service that resolves only inside the cluster.
func (i *importOptions) explain(err error) error {
	if i.endpoint != "" || !errors.Is(err, store.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w. Nothing was imported. If the strategy's endpoint is reachable only inside the cluster, "+
		"forward a port to it and pass --endpoint http://127.0.0.1:PORT", err)
}

func (i *importOptions) identities() ([]age.Identity, error) {
	if i.identity == "" {
		return nil, nil
	}
	file, err := os.Open(i.identity)
	if err != nil {
		return nil, fmt.Errorf("--identity: %w", err)
	}
	defer func() { _ = file.Close() }()
	identities, err := sealing.Identities(file)
	if err != nil {
		return nil, fmt.Errorf("--identity %s: %w", i.identity, err)
	}
	return identities, nil
}
