package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// handBack waits until the controller's jobs in progress have finished. It runs in the chart's hook, before an
// uninstall or before etcd jobs return to Cozystack's built-in driver.
func handBack(ctx context.Context, config *rest.Config) error {
	reader, err := client.New(config, client.Options{Scheme: api.NewScheme()})
	if err != nil {
		return err
	}
	report := func(text string) { fmt.Fprintln(os.Stdout, text) } // Helm shows the output unchanged
	return cozystack.HandBack{Reader: deps.Uncached{Reader: reader}, Print: report, Interval: 5 * time.Second}.Wait(ctx)
}
