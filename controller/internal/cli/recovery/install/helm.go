package install

import (
	"encoding/json"
	"errors"
	"fmt"

	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/utils/ptr"
)

// planHelm plans to install the chart of --chart with the stored values. It uses the helm program, because the library
// would double the size of the plugin, and would not know the user's registries and their credentials.
func (p Planner) planHelm(e Request) (Installer, error) {
	stored := e.Document.Release
	values, err := p.valuesFor(e, stored.Values)
	if err != nil {
		return Installer{}, err
	}
	encodedValues, err := json.Marshal(values)
	if err != nil {
		return Installer{}, err
	}

	if e.helmProgram == "" {
		return Installer{}, errors.New("--chart needs the helm program, which is not in PATH")
	}
	args, err := p.helmArgs(e)
	if err != nil {
		return Installer{}, err
	}

	return Installer{
		Description: fmt.Sprintf("install %s with helm, and its values for chart %s %s",
			p.Chart, stored.Chart, stored.ChartVersion),
		Helm: &HelmCommand{Program: e.helmProgram, Args: args, Values: encodedValues},
	}, nil
}

// helmArgs returns the arguments with which helm installs the etcd, and reads its values from stdin.
func (p Planner) helmArgs(e Request) ([]string, error) {
	connection, err := helmConnectionFlags(p.Flags)
	if err != nil {
		return nil, err
	}

	args := []string{"upgrade", "--install"}
	args = append(args, connection...)
	args = append(args, "--namespace="+e.Name.Namespace, "--values=-")
	if p.ChartVersion != "" {
		args = append(args, "--version="+p.ChartVersion)
	}
	return append(args, "--", e.Name.Name, p.Chart), nil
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
