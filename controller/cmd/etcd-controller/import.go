package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// importCommand is the subcommand that imports Backups from a bucket.
const importCommand = "import"

// importBackups searches the bucket, creates Backups for its snapshots, and prints the report.
func importBackups(ctx context.Context, o *importer.Options, out io.Writer) error {
	report, err := o.Run(ctx, importClient)
	// A run that fails can still have a report. That report is printed too.
	switch {
	case report == nil:
		return err
	case o.JSON:
		return errors.Join(err, report.JSON(out))
	}
	return errors.Join(err, report.Table(out))
}

func importClient() (client.Client, error) {
	config, err := ctrl.GetConfig()
	if err != nil {
		return nil, fmt.Errorf("no API server: %w (set --kubeconfig)", err)
	}
	config.QPS = noClientRateLimit
	return client.New(config, client.Options{Scheme: api.NewScheme()})
}
