package importer

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"filippo.io/age"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Options are the flags that "etcd-controller import" and the plugin's import command share.
type Options struct {
	// Tenant limits the import to one namespace.
	Tenant string
	// JSON asks for Report.JSON instead of Report.Table.
	JSON bool

	class, endpoint, identity, lineage string
	newest                             int
	dryRun, writeKeys                  bool
}

// Register defines the flags.
func (o *Options) Register(fs *flag.FlagSet) {
	fs.StringVar(&o.class, "class", "", "`name` of the BackupClass whose destination is searched (required)")
	fs.StringVar(&o.Tenant, "tenant", "", "import only the snapshots of this `namespace`")
	fs.IntVar(&o.newest, "newest", 0, "import only the newest `N` snapshots of each lineage, without safety snapshots; 0 imports all")
	fs.StringVar(&o.lineage, "lineage", "", "import only the lineage with this `ID`, as shown in the LINEAGE column")
	fs.StringVar(&o.endpoint, "endpoint", "", "S3 endpoint `URL` to use instead of the strategy's, such as a port-forward")
	fs.StringVar(&o.identity, "identity", "", "age private key `file`; restores the missing CA and service-account keys of control planes")
	fs.BoolVar(&o.dryRun, "dry-run", false, "list what would be imported, and create nothing")
	fs.BoolVar(&o.JSON, "json", false, "print the report as JSON")
	fs.BoolVar(&o.writeKeys, "write-keys", false,
		"create the strategy's Secret with the S3 credentials from the environment in each namespace that lacks it; "+
			"users who can read Secrets there can then read the credentials")
}

// Run searches the bucket with the credentials from the environment, and creates Backups for its snapshots. It calls connect once the
// options are known to be valid. A report is returned even with an error if the search has finished, because Backups may have been created.
func (o *Options) Run(ctx context.Context, connect func() (client.Client, error)) (*Report, error) {
	if o.class == "" {
		return nil, errors.New("--class is empty: set it to the BackupClass that created the backups")
	}
	keys := map[string][]byte{}
	for _, name := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		keys[name] = []byte(os.Getenv(name))
	}
	if name, problem := backupstrategy.CredentialsProblem(keys); problem != "" {
		return nil, fmt.Errorf("environment variable %s %s", name, problem)
	}
	identities, err := o.identities()
	if err != nil {
		return nil, err
	}
	c, err := connect()
	if err != nil {
		return nil, err
	}
	found, err := o.inventory(ctx, c, keys)
	if err != nil {
		return nil, err
	}
	report := &Report{DryRun: o.dryRun}
	if report.Items, err = found.Find(ctx); err != nil {
		return nil, o.explain(err)
	}
	report.Skipped = found.Skipped
	imp := Importer{Client: c, DryRun: o.dryRun}
	if o.writeKeys {
		imp.Credentials = keys
	}
	if report.MissingSecrets, err = imp.CreateBackups(ctx, report.Items); err != nil || len(identities) == 0 {
		return report, err
	}
	if report.ControlPlaneSecrets, err = found.Unseal(ctx, report.Items, identities); err != nil {
		return report, err
	}
	return report, imp.CreateSecrets(ctx, report.ControlPlaneSecrets)
}

func (o *Options) inventory(ctx context.Context, c client.Reader, keys map[string][]byte) (*Inventory, error) {
	destinations, err := LoadDestinations(ctx, c, o.class)
	if err != nil {
		return nil, err
	}
	d, err := destinations.Bucket(o.Tenant)
	if err != nil {
		return nil, err
	}
	bucket := s3.New(s3.Config{
		Endpoint: cmp.Or(o.endpoint, d.Endpoint), Bucket: d.Bucket, Region: d.Region, ForcePathStyle: d.ForcePathStyle,
		AccessKeyID: string(keys[etcdv1alpha2.AccessKeyIDKey]), SecretAccessKey: string(keys[etcdv1alpha2.SecretAccessKeyKey]),
		CredentialsFrom: "the environment",
	})
	return &Inventory{Bucket: bucket, Destinations: destinations, Newest: o.newest, Namespace: o.Tenant, Lineage: o.lineage}, nil
}

// explain suggests --endpoint if the store cannot be reached: a strategy often names a Service that resolves only inside the cluster.
func (o *Options) explain(err error) error {
	if o.endpoint != "" || !errors.Is(err, store.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w. Nothing was imported. If the strategy's endpoint is reachable only inside the cluster, "+
		"forward a port to it and pass --endpoint http://127.0.0.1:PORT", err)
}

func (o *Options) identities() ([]age.Identity, error) {
	if o.identity == "" {
		return nil, nil
	}
	file, err := os.Open(o.identity)
	if err != nil {
		return nil, fmt.Errorf("--identity: %w", err)
	}
	defer func() { _ = file.Close() }()
	identities, err := sealing.Identities(file)
	if err != nil {
		return nil, fmt.Errorf("--identity %s: %w", o.identity, err)
	}
	return identities, nil
}
