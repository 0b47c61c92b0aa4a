package recovery

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/utils/ptr"
)

// planHelm installs the administrator's chart with the stored values. It runs the helm program, because the library would double the
// size of the plugin, and would not know the user's registries and their credentials.
func (s *session) planHelm(t *tenant) error {
	stored := t.document.Release
	values, err := s.valuesFor(t, stored.Values)
	if err != nil {
		return err
	}
	stdin, err := json.Marshal(values)
	if err != nil {
		return err
	}
	program, err := exec.LookPath("helm")
	if err != nil {
		return errors.New("--chart needs the helm program, which is not in PATH")
	}
	args, err := helmConnection(s.Flags)
	if err != nil {
		return err
	}
	args = append(args, "--namespace="+t.name.Namespace, "--values=-")
	if s.chartVersion != "" {
		args = append(args, "--version="+s.chartVersion)
	}
	args = slices.Concat([]string{"upgrade", "--install"}, args, []string{"--", t.name.Name, s.chart})
	t.installer = installer{
		description: fmt.Sprintf("install %s with helm, and its values for chart %s %s", s.chart, stored.Chart, stored.ChartVersion),
		run: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timeout) // a killed helm leaves its release locked
			defer cancel()
			cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // the user's own program and chart
			// Values may contain secrets, so they are in no file and no argument. HELM_KUBE… would select another cluster.
			cmd.Stdin = bytes.NewReader(stdin)
			cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HELM_KUBE") })
			if output, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("helm could not install it (%w): %s", err, bytes.TrimSpace(output))
			}
			return nil
		},
	}
	return nil
}

// helmConnection returns the flags that make helm use the plugin's cluster and user.
func helmConnection(f *genericclioptions.ConfigFlags) (args []string, err error) {
	for _, other := range []*string{f.APIServer, f.ClusterName, f.AuthInfoName, f.BearerToken, f.CertFile, f.CAFile, f.ImpersonateUID} {
		if ptr.Deref(other, "") != "" {
			return nil, errors.New("with --chart, select the cluster only by --kubeconfig and --context, so that helm uses the same one")
		}
	}
	add := func(flag, value string) {
		if value != "" {
			args = append(args, flag+"="+value)
		}
	}
	add("--kubeconfig", ptr.Deref(f.KubeConfig, ""))
	add("--kube-context", ptr.Deref(f.Context, ""))
	add("--kube-as-user", ptr.Deref(f.Impersonate, ""))
	for _, group := range ptr.Deref(f.ImpersonateGroup, nil) {
		add("--kube-as-group", group)
	}
	return args, nil
}
