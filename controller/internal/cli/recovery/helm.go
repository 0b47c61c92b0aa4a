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

	corev1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// planHelm plans to install the chart of --chart with the stored values. It uses the helm program, because the library
// would double the size of the plugin, and would not know the user's registries and their credentials.
func (p *planner) planHelm(t *tenant) error {
	stored := t.Document.Release
	values, err := p.valuesFor(t, stored.Values)
	if err != nil {
		return err
	}
	encodedValues, err := json.Marshal(values)
	if err != nil {
		return err
	}

	program, err := exec.LookPath("helm")
	if err != nil {
		return errors.New("--chart needs the helm program, which is not in PATH")
	}
	args, err := p.helmArgs(t)
	if err != nil {
		return err
	}

	t.installer = installer{
		description: fmt.Sprintf("install %s with helm, and its values for chart %s %s",
			p.chart, stored.Chart, stored.ChartVersion),
		run: func(ctx context.Context, s *session) error {
			return s.runHelm(ctx, program, args, encodedValues)
		},
	}
	return nil
}

// helmArgs returns the arguments with which helm installs the etcd, and reads its values from stdin.
func (p *planner) helmArgs(t *tenant) ([]string, error) {
	connection, err := helmConnectionFlags(p.flags)
	if err != nil {
		return nil, err
	}

	args := []string{"upgrade", "--install"}
	args = append(args, connection...)
	args = append(args, "--namespace="+t.name.Namespace, "--values=-")
	if p.chartVersion != "" {
		args = append(args, "--version="+p.chartVersion)
	}
	return append(args, "--", t.name.Name, p.chart), nil
}

func (s *session) runHelm(ctx context.Context, program string, args []string, values []byte) error {
	// Ctrl-C does not cancel this context, because a killed helm leaves its release locked.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // the user's own program and chart
	// The values may contain secrets, so they are in no file and in no argument.
	cmd.Stdin = bytes.NewReader(values)
	// Variables such as HELM_KUBECONTEXT would select another cluster.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HELM_KUBE") })

	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("helm could not install it (%w): %s", err, bytes.TrimSpace(output))
	}
	return nil
}

// helmConnectionFlags returns the flags that make helm use the plugin's cluster and user.
func helmConnectionFlags(f *genericclioptions.ConfigFlags) ([]string, error) {
	notPassedOn := []*string{
		f.APIServer, f.ClusterName, f.AuthInfoName, f.BearerToken, f.CertFile, f.CAFile, f.ImpersonateUID,
	}
	for _, value := range notPassedOn {
		if ptr.Deref(value, "") != "" {
			return nil, errors.New("with --chart, select the cluster only by --kubeconfig and --context, " +
				"so that helm uses the same one")
		}
	}

	var args []string
	addIfSet := func(name, value string) {
		if value != "" {
			args = append(args, name+"="+value)
		}
	}
	addIfSet("--kubeconfig", ptr.Deref(f.KubeConfig, ""))
	addIfSet("--kube-context", ptr.Deref(f.Context, ""))
	addIfSet("--kube-as-user", ptr.Deref(f.Impersonate, ""))
	for _, group := range ptr.Deref(f.ImpersonateGroup, nil) {
		addIfSet("--kube-as-group", group)
	}
	return args, nil
}

// helmStatuses returns the status of each revision of the etcd's Helm release.
func (p *planner) helmStatuses(ctx context.Context, t *tenant) ([]string, error) {
	secrets := apis.MetadataList(corev1.SchemeGroupVersion.WithKind("Secret"))
	ofRelease := client.MatchingLabels{"owner": "helm", "name": t.name.Name}
	if err := p.reader.List(ctx, secrets, client.InNamespace(t.name.Namespace), ofRelease); err != nil {
		return nil, fmt.Errorf("list Helm's releases: %w", err)
	}

	var statuses []string
	for i := range secrets.Items {
		statuses = append(statuses, secrets.Items[i].Labels[helm.LabelStatus])
	}
	return statuses, nil
}
