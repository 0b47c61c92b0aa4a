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
)

// handBack runs in the chart's hook, beside the controller.
func handBack(ctx context.Context, config *rest.Config) error {
	reader, err := client.New(config, client.Options{Scheme: api.NewScheme()})
	if err != nil {
		return err
	}
	say := func(text string) { fmt.Fprintln(os.Stdout, text) } // Helm shows it as it is
	return cozystack.HandBack{Reader: reader, Say: say, Every: 5 * time.Second}.Wait(ctx)
}
