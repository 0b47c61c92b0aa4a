package main

import (
	"os"
	"strings"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
)

// volumeReaders returns nil unless the chart has named the controller's image, which is the only one that its policy admits.
func volumeReaders(mgr ctrl.Manager, o options) (*volumereader.Readers, error) {
	image := os.Getenv("READER_IMAGE")
	if image == "" {
		return nil, nil
	}
	return volumereader.New(volumereader.Options{
		Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Resolve: o.resolve, Now: time.Now,
		Image: image, PullSecrets: strings.Fields(os.Getenv("READER_PULL_SECRETS")),
	})
}
