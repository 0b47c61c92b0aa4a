// Command demo runs the kubectl plugin in the local environment. It brings back a deleted cluster, restores one of two
// control planes to a moment between two Backups, and undeletes a namespace. It then backs up another etcd, damages it and
// restores all of it. It exits with 0 only if every check passed.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// Discard library logs to keep the output readable. Each component has its own log file.
	ctrl.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
	err := run(ctx, os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer) error {
	d := &demo{report: report{out: out, began: time.Now()}, plugin: os.Getenv("COZY_ETCD_PLUGIN")}
	if d.plugin == "" {
		return errors.New("COZY_ETCD_PLUGIN is not set: run make demo, or set it to the path of kubectl-cozy_etcd")
	}
	defer d.stop()
	for _, s := range d.stages() {
		if err := d.report.stage(s.title, func() error { return s.do(ctx) }); err != nil {
			if ctx.Err() != nil {
				return errors.New("interrupted; all components are being stopped")
			}
			return err
		}
	}
	d.report.summary()
	return nil
}
