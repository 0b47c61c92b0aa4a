package node

import (
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/tests/env/front"
	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// LoadImage makes an image available whose entrypoint is this binary.
func (n *Node) LoadImage(image, binary string) { n.images.Store(image, binary) }

// entrypoint returns the binary of a loaded image, or an empty string.
func (n *Node) entrypoint(image string) string {
	binary, _ := n.images.Load(image)
	path, _ := binary.(string)
	return path
}

// runEntrypoint runs a container of a loaded image as a child process and waits for it to exit. Paths in its flags and
// variables, and its port, are translated for the host. Its user, its limits and read-only mounts are not enforced.
func (r *runner) runEntrypoint(c corev1.Container, env map[string]string, status *corev1.ContainerStatus) error {
	port, err := ports.Free()
	if err != nil {
		return err
	}
	defer ports.Release(port)
	if err := os.MkdirAll(r.podDir(), 0o700); err != nil {
		return err
	}

	// The image also has etcd and etcdutl, which the controller's binary finds in bin.
	if err := os.Symlink(r.opts.Bin, filepath.Join(r.podDir(), "bin")); err != nil && !os.IsExist(err) {
		return err
	}
	var args, variables []string
	for name, value := range env {
		variables = append(variables, name+"="+r.hostPath(c, value))
	}

	for _, arg := range c.Args {
		switch flag, value, hasValue := strings.Cut(arg, "="); {
		case flag == "--listen":
			arg = flag + "=" + ports.Join(port)
		case flag == "--scratch-limit":
			// With a limit, a worker refuses a disk that is close to a kubelet's eviction threshold. This node evicts
			// nothing, and no test may depend on how full the host's disk is.
			arg = flag + "=0"
		case value == c.TerminationMessagePath:
			arg = flag + "=" + r.terminationLog(c.Name)
		case hasValue:
			arg = flag + "=" + r.hostPath(c, value)
		}
		args = append(args, arg)
	}

	child, err := process.Start(r.ctx, process.Spec{
		Name: c.Name,
		Path: r.entrypoint(c.Image),
		Dir:  r.podDir(),
		Args: args,
		Env:  variables,
	})
	if err != nil {
		return err
	}
	defer child.Stop(r.opts.Timing.StopGrace)
	r.change(func() { r.process = child })
	defer r.change(func() { r.process = nil })
	r.started(status)
	// Nothing sets the conditions of readiness gates, so such a Pod is never ready and gets no traffic.
	if !r.isInit(status) && len(r.pod.Spec.ReadinessGates) == 0 {
		r.opts.Router.SetPod(r.key.Namespace, r.key.Name, front.Pod{
			Labels: r.pod.Labels,
			Addr:   ports.Join(port),
			Ready:  true,
		})
		r.ready(status, true)
		r.retry(r.publish)
	}
	select {
	case <-child.Done():
		r.sleep(r.opts.Timing.Relist)
		return child.Err()
	case <-r.ctx.Done():
		return nil
	}
}

func (r *runner) terminationLog(container string) string {
	return filepath.Join(r.podDir(), container+".termination-log")
}

// terminationMessage returns what a container has written to its termination log, if anything.
func (r *runner) terminationMessage(container string) string {
	message, _ := os.ReadFile(r.terminationLog(container))
	return string(message)
}
