package importer

import (
	"context"
	"errors"
	"flag"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Options are the flags that "etcd-controller import" and the plugin's import command share.
type Options struct {
	Source
	// Tenant limits the import to one namespace.
	Tenant string
	// JSON asks for Report.JSON instead of Report.Table.
	JSON bool

	lineage           string
	newest            int
	dryRun, writeKeys bool
}

// Register defines the flags.
func (o *Options) Register(fs *flag.FlagSet) {
	o.Source.Register(fs)
	fs.StringVar(&o.Tenant, "tenant", "", "import only the snapshots of this `namespace`")
	fs.IntVar(&o.newest, "newest", 0, "import only the newest `N` snapshots of each lineage, without safety snapshots; 0 imports all")
	fs.StringVar(&o.lineage, "lineage", "", "import only the lineage with this `ID`, as shown in the LINEAGE column")
	fs.BoolVar(&o.dryRun, "dry-run", false, "list what would be imported, and create nothing")
	fs.BoolVar(&o.JSON, "json", false, "print the report as JSON")
	fs.BoolVar(&o.writeKeys, "write-keys", false,
		"create the strategy's Secret with the S3 credentials from the environment in each namespace that lacks it; "+
			"users who can read Secrets there can then read the credentials")
}

// Run searches the source, and creates Backups for its snapshots. It calls connect once the options are known to be valid. A report is
// returned even with an error if the search has finished, because Backups may have been created.
func (o *Options) Run(ctx context.Context, connect func() (client.Client, error)) (*Report, error) {
	if o.Class == "" {
		return nil, errors.New("--class is empty: set it to the BackupClass that created the backups")
	}
	keys, err := EnvironmentCredentials()
	if err != nil && (o.Mirror == "" || o.writeKeys) {
		return nil, err
	}
	if err := o.Load(); err != nil {
		return nil, err
	}
	c, err := connect()
	if err != nil {
		return nil, err
	}
	found, err := o.Open(ctx, c, o.Tenant, keys)
	if err != nil {
		return nil, err
	}
	imp := Importer{Client: c, DryRun: o.dryRun}
	if o.writeKeys {
		if err := found.CheckShareable(keys); err != nil {
			return nil, err
		}
		imp.Credentials = keys.Data
	}
	found.Newest, found.Lineage = o.newest, o.lineage
	report := &Report{DryRun: o.dryRun}
	if report.Items, err = found.Find(ctx); err != nil {
		return nil, o.Explain(err)
	}
	report.Skipped = found.Skipped
	if report.MissingSecrets, err = imp.CreateBackups(ctx, report.Items); err != nil || len(o.Identities) == 0 {
		return report, err
	}
	if report.ControlPlaneSecrets, err = found.Unseal(ctx, report.Items, o.Identities); err != nil {
		return report, err
	}
	return report, imp.CreateSecrets(ctx, report.ControlPlaneSecrets)
}
