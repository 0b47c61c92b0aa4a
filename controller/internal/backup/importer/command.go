package importer

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// ErrRefused means that an import has finished, but has refused a snapshot or the keys of a control plane.
var ErrRefused = errors.New("not everything can be imported: the report says what was refused, and why")

// Options are the flags that "etcd-controller import" and the plugin's import command share.
type Options struct {
	Source
	// Tenant limits the import to one namespace.
	Tenant string
	// JSON asks for Report.JSON instead of Report.Table.
	JSON bool
	// DryRun creates nothing.
	DryRun bool

	lineage string
	newest  int
	// writeCredentials is the flag --write-keys.
	writeCredentials bool
	shareCredentials bool
}

// Register defines the flags.
func (o *Options) Register(fs *flag.FlagSet) {
	o.Source.Register(fs)
	fs.StringVar(&o.Tenant, "tenant", "", "import only the snapshots of this `namespace`")
	fs.IntVar(&o.newest, "newest", 0,
		"import only the newest `N` snapshots of each lineage, without safety snapshots; 0 imports all")
	fs.StringVar(&o.lineage, "lineage", "", "import only the lineage with this `ID`, as shown in the LINEAGE column")
	fs.BoolVar(&o.DryRun, "dry-run", false, "list what would be imported, and create nothing")
	fs.BoolVar(&o.JSON, "json", false, "print the report as JSON")
	fs.BoolVar(&o.writeCredentials, "write-keys", false,
		"create the strategy's Secret with the S3 credentials from the environment in each namespace that lacks it; "+
			"users who can read Secrets there can then read the credentials")
	fs.BoolVar(&o.shareCredentials, "share-credentials", false,
		"let --write-keys leave one key in the namespaces of several tenants, who can then read each other's snapshots")
}

// Run searches the source, and creates Backups for its snapshots. It validates the options before it calls connect.
// Once it may have created a Backup, Run returns a report even with an error.
func (o *Options) Run(ctx context.Context, connect func() (client.Client, error)) (*Report, error) {
	if o.Class == "" {
		return nil, errors.New("--class is empty: set it to the BackupClass that created the backups")
	}
	if o.shareCredentials && !o.writeCredentials {
		return nil, errors.New("--" + ShareCredentialsFlag + " needs --write-keys")
	}
	// A mirror and a private store have their own credentials, so an error counts only once these are needed.
	creds, credsErr := EnvironmentCredentials()
	if credsErr != nil && o.writeCredentials {
		return nil, credsErr
	}
	if o.writeCredentials && creds.SessionToken != "" {
		return nil, errors.New("--write-keys cannot store the credentials in the environment, because " +
			sessionTokenVariable + " is set, and the etcd operator sends no session token: " +
			"leave out --write-keys, and create the Secrets with long-lived credentials")
	}
	if err := o.Load(); err != nil {
		return nil, err
	}

	c, err := connect()
	if err != nil {
		return nil, err
	}
	inventory, err := o.Open(ctx, c, o.Tenant, func() (Credentials, error) { return creds, credsErr })
	if err != nil {
		return nil, err
	}
	inventory.Newest = o.newest
	inventory.Lineage = o.lineage

	// Several tenants may have had the namespace's name, so the name alone selects none of their folders.
	imp := Importer{Client: c, DryRun: o.DryRun, Inherit: o.Tenant != "" && o.lineage != ""}
	if o.writeCredentials {
		if inventory.Destinations.Private() {
			return nil, fmt.Errorf("BackupClass %q has a private store, whose key no tenant needs: leave out --write-keys", o.Class)
		}
		if err := inventory.CheckShareable(creds); err != nil {
			return nil, err
		}
		imp.Credentials = creds.Data
	}
	report, err := o.findAndImport(ctx, inventory, imp)
	if err == nil && report.hasRefusals() {
		return report, ErrRefused
	}
	return report, err
}

// findAndImport creates the Backups and, if there is a private key, the Secrets with the control planes' keys.
func (o *Options) findAndImport(ctx context.Context, inventory *Inventory, imp Importer) (*Report, error) {
	inventory.WithControlPlanes = true
	items, err := inventory.Find(ctx)
	if err != nil {
		return nil, o.Explain(err)
	}
	if imp.Credentials != nil && !o.shareCredentials {
		if err := imp.refuseSharedKey(ctx, items); err != nil {
			return nil, err
		}
	}
	report := &Report{DryRun: o.DryRun, Items: items, Skipped: inventory.Skipped}
	report.existingSchemas = existingSchemas(ctx, imp.Client)

	if err := imp.assignNames(ctx, items); err != nil {
		return report, err
	}
	report.MissingSecrets, err = imp.CreateBackups(ctx, items)
	if err != nil {
		return report, err
	}
	if err := o.trustSigningKeys(ctx, inventory, imp); err != nil {
		return report, err
	}

	report.ControlPlaneSecrets, err = inventory.Unseal(ctx, items, o.Identities)
	if err != nil {
		return report, err
	}
	return report, imp.CreateSecrets(ctx, report.ControlPlaneSecrets)
}

// trustSigningKeys makes the controller trust the public keys in a private store, so that it can read the change logs of
// the imported Backups.
func (o *Options) trustSigningKeys(ctx context.Context, inventory *Inventory, imp Importer) error {
	if inventory.Private == nil || o.DryRun {
		return nil
	}
	keys, err := inventory.Private.UntrustedKeys(ctx, imp.Client, o.ControllerNamespace)
	if err != nil || len(keys) == 0 {
		return err
	}
	return changelogstate.Trust(ctx, imp.Client, deps.Uncached{Reader: imp.Client}, o.ControllerNamespace, keys.PEM())
}

// existingSchemas returns the schema of each TenantControlPlane, by namespace/name.
func existingSchemas(ctx context.Context, reader client.Reader) map[string]backupstrategy.Schema {
	finder := &kamaji.Finder{Reader: deps.Uncached{Reader: reader}}
	// A user who may not list them is told how to create them.
	all, _ := finder.AllControlPlanes(ctx)
	schemas := map[string]backupstrategy.Schema{}
	for i := range all {
		schemas[kamaji.QualifiedName(&all[i])] = kamaji.SchemaOf(&all[i])
	}
	return schemas
}
