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

// importCommand is the first word of the command line that looks through a bucket, in place of running the controller.
const importCommand = "import"

// imports are the flags of that.
type imports struct {
	class, endpoint, tenant, identity string
	lineage                           string
	newest                            int
	dryRun, json, writeKeys           bool
}

func (i *imports) register(fs *flag.FlagSet) {
	fs.StringVar(&i.class, "class", "", "the BackupClass whose place is looked through")
	fs.StringVar(&i.tenant, "tenant", "", "only this namespace")
	fs.IntVar(&i.newest, "newest", 0, "only the newest N snapshots of each lineage, without safety snapshots; 0 means all")
	fs.StringVar(&i.lineage, "lineage", "", "only this lineage, as the table shows it")
	fs.StringVar(&i.endpoint, "endpoint", "", "another way to the store than the strategy's, such as a port-forward")
	fs.StringVar(&i.identity, "identity", "", "file with the private key of age for the control planes' Secrets: those that are missing are written back")
	fs.BoolVar(&i.dryRun, "dry-run", false, "create nothing")
	fs.BoolVar(&i.json, "json", false, "print JSON")
	fs.BoolVar(&i.writeKeys, "write-keys", false, "put the S3 keys into the Secret that the strategy names, in each namespace where it is missing; whoever reads Secrets there reads them")
}

// run looks through the bucket, and makes Backups of what is in it.
func (i *imports) run(ctx context.Context, out io.Writer) error {
	if i.class == "" {
		return errors.New("--class is empty: name the BackupClass that the backups were made with")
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
		return fmt.Errorf("no API server: %w (give --kubeconfig)", err)
	}
	config.QPS = -1
	c, err := client.New(config, client.Options{Scheme: api.NewScheme()})
	if err != nil {
		return err
	}
	places, err := importer.PlacesOf(ctx, c, i.class)
	if err != nil {
		return err
	}
	d, err := places.Bucket(i.tenant)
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
	report, found := importer.Report{DryRun: i.dryRun}, &importer.Inventory{Bucket: bucket, Places: places, Newest: i.newest, Namespace: i.tenant}
	found.Lineage = i.lineage
	if report.Items, err = found.Find(ctx); err != nil {
		return i.explain(err)
	}
	report.Skipped = found.Skipped
	keeper := importer.Keeper{Client: c, DryRun: i.dryRun}
	if i.writeKeys {
		keeper.Keys = keys
	}
	var failed error
	report.MissingSecrets, failed = keeper.Keep(ctx, report.Items)
	if failed == nil && len(identities) > 0 {
		if report.ControlPlaneSecrets, failed = found.Unseal(ctx, report.Items, identities); failed == nil {
			failed = keeper.Return(ctx, report.ControlPlaneSecrets)
		}
	}
	if i.json {
		return errors.Join(failed, report.JSON(out))
	}
	return errors.Join(failed, report.Table(out))
}

// explain suggests --endpoint if the store cannot be reached: a strategy often names a Service that resolves only inside the cluster.
func (i *imports) explain(err error) error {
	if i.endpoint != "" || !errors.Is(err, store.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w. Nothing was imported. If the strategy's endpoint is reachable only inside the cluster, "+
		"forward a port to it and pass --endpoint http://127.0.0.1:PORT", err)
}

func (i *imports) identities() ([]age.Identity, error) {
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
