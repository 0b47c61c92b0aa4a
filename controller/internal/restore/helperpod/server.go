package helperpod

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

const (
	keyVolume = "key"
	keyMount  = "/run/reader"
)

// Server is a subcommand of the controller's binary that serves a directory to the controller, over podtls.
type Server struct {
	Command string
	// DirFlag names the flag with that directory.
	DirFlag string
	// Purpose says what the controller runs the command for.
	Purpose    string
	CPURequest string
}

// Prepare gives a Pod the init container that creates the server's key, and the volume for that key.
func (s Server) Prepare(spec *corev1.PodSpec, image string) {
	createKey := s.Container(podtls.KeyContainer, image, "--public-key-file="+corev1.TerminationMessagePathDefault)
	spec.InitContainers = []corev1.Container{createKey}
	spec.Volumes = []corev1.Volume{{Name: keyVolume, EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}}}
}

// Container returns a container that runs the command with the server's key file and further arguments.
func (s Server) Container(name, image string, args ...string) corev1.Container {
	container := Container(name, image, s.Command, "--key-file="+keyMount+"/key")
	container.Args = append(container.Args, args...)
	container.VolumeMounts = []corev1.VolumeMount{{Name: keyVolume, MountPath: keyMount}}
	container.Resources.Requests = corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse(s.CPURequest),
		corev1.ResourceMemory: resource.MustParse("64Mi"),
	}
	container.Resources.Limits = corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("1"),
		corev1.ResourceMemory: resource.MustParse("256Mi"),
	}
	return container
}

// Run runs the command. In the init container, it creates the key. Otherwise it serves until the context ends.
func (s Server) Run(ctx context.Context, args []string, newHandler func(dir string) http.Handler) error {
	fs := flag.NewFlagSet("etcd-controller "+s.Command, flag.ExitOnError)
	keyFile := fs.String("key-file", "", "`file` with the Pod's private key")
	publicKeyFile := fs.String("public-key-file", "", "create the key, write its public part to this `file`, and exit")
	listen := fs.String("listen", "", "`address` to listen on")
	dir := fs.String(s.DirFlag, "", "`directory` on the volume")
	clientKey := fs.String("client-key", "", "the Ed25519 public `key` of the only client, in hex")
	if err := fs.Parse(args); err != nil {
		return err
	}

	if *keyFile != "" && *publicKeyFile != "" {
		return podtls.CreateKey(*keyFile, *publicKeyFile)
	}
	required := []string{*keyFile, *listen, *dir, *clientKey}
	if slices.Contains(required, "") {
		return fmt.Errorf("%s needs --key-file, --listen, --%s and --client-key. The controller runs it for %s",
			s.Command, s.DirFlag, s.Purpose)
	}
	return podtls.Serve(ctx, *listen, *keyFile, *clientKey, newHandler(*dir))
}
