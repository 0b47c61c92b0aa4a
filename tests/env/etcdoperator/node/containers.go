package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/agent"
	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
)

// errWaiting prevents a container from starting. The reason is the one that a kubelet reports.
type errWaiting struct{ reason, message string }

func (e errWaiting) Error() string { return e.reason + ": " + e.message }

// attempt waits until a container can start, runs it once, and returns its start time and exit code.
func (r *runner) attempt(c corev1.Container, status *corev1.ContainerStatus) (time.Time, int32) {
	env, ok := r.prepare(c, status)
	if !ok {
		return time.Now(), 1
	}
	at := time.Now()
	if hold := r.opts.Hooks.HoldContainer; hold != nil && hold(r.key.Namespace, r.key.Name, c.Name) {
		return at, 1
	}

	release, err := r.blockStoreIfWanted(env)
	if err != nil {
		return at, 1
	}
	defer release()
	switch {
	case len(c.Command) == 0:
		err = r.runEntrypoint(c, env, status)
	case strings.HasSuffix(c.Command[0], "/manager"):
		r.started(status)
		if status.Name == snapshotContainer {
			r.ready(status, true)
		}
		// As on a real node, a container that exits immediately is never reported as running.
		shown := time.AfterFunc(agentShownAfter, func() { _ = r.publish(r.ctx) })
		err = r.runAgent(c, env)
		shown.Stop()
	default:
		err = r.runEtcd(c, status)
	}
	if exit := (*exec.ExitError)(nil); len(c.Command) == 0 && errors.As(err, &exit) && !exit.Exited() {
		return at, 137
	}
	if err != nil && r.ctx.Err() == nil {
		return at, 1
	}
	return at, 0
}

// blockStoreIfWanted simulates a network policy that keeps a container from the store. It points the container's
// endpoint to a loopback port on which nothing listens. The caller releases that port when the container has ended.
func (r *runner) blockStoreIfWanted(env map[string]string) (release func(), err error) {
	const endpoint = "S3_ENDPOINT"
	block := r.opts.Hooks.BlockStore
	blocked := env[endpoint] != "" && block != nil && block(r.key.Namespace, r.key.Name)
	if !blocked {
		return func() {}, nil
	}

	port, err := ports.Free()
	if err != nil {
		return nil, err
	}
	env[endpoint] = "http://" + ports.Join(port)
	return func() { ports.Release(port) }, nil
}

const (
	snapshotContainer = "snapshot-agent"
	agentShownAfter   = 500 * time.Millisecond
)

// prepare waits until the image and the environment are available. It returns false if the Pod is being stopped.
func (r *runner) prepare(c corev1.Container, status *corev1.ContainerStatus) (map[string]string, bool) {
	shown := ""
	for r.ctx.Err() == nil {
		env, err := r.environment(r.ctx, c)
		if err == nil {
			err = r.checkImage(c)
		}
		if hold := r.opts.Hooks.HoldStart; hold != nil && hold(r.key.Namespace, r.key.Name) {
			err = errWaiting{"CreateContainerError", "the test keeps the container from starting"}
		}
		if err == nil {
			return env, true
		}
		var waiting errWaiting
		if errors.As(err, &waiting) && shown != waiting.reason {
			shown = waiting.reason
			r.change(func() {
				status.State = corev1.ContainerState{
					Waiting: &corev1.ContainerStateWaiting{Reason: waiting.reason, Message: waiting.message},
				}
			})
			r.retry(r.publish)
		}
		r.sleep(4 * recheck)
	}
	return nil, false
}

// checkImage simulates a failed image pull if there is no binary for the image.
func (r *runner) checkImage(c corev1.Container) error {
	binary := r.etcdBinary(c.Image)
	if len(c.Command) == 0 {
		binary = r.entrypoint(c.Image)
	} else if !isEtcdImage(c.Image) && c.Command[0] != "etcd" {
		return nil
	}
	if _, err := os.Stat(binary); err != nil {
		return errWaiting{"ErrImagePull", fmt.Sprintf("failed to pull image %q: not found", c.Image)}
	}
	return nil
}

func (r *runner) etcdBinary(image string) string {
	return filepath.Join(r.opts.Bin, "etcd-"+imageVersion(image))
}

func isEtcdImage(image string) bool { return strings.HasPrefix(filepath.Base(image), "etcd:") }

func imageVersion(image string) string {
	_, tag, _ := strings.Cut(filepath.Base(image), ":")
	return strings.TrimPrefix(tag, "v")
}

func (r *runner) environment(ctx context.Context, c corev1.Container) (map[string]string, error) {
	env := make(map[string]string, len(c.Env))
	for _, e := range c.Env {
		if e.ValueFrom == nil || e.ValueFrom.SecretKeyRef == nil {
			env[e.Name] = e.Value
			continue
		}
		ref := e.ValueFrom.SecretKeyRef
		secret := &corev1.Secret{}
		err := r.client.Get(ctx, types.NamespacedName{Namespace: r.key.Namespace, Name: ref.Name}, secret)
		if apierrors.IsNotFound(err) {
			return nil, errWaiting{"CreateContainerConfigError", fmt.Sprintf("secret %q not found", ref.Name)}
		}
		if err != nil {
			return nil, err
		}
		value, ok := secret.Data[ref.Key]
		if !ok {
			return nil, errWaiting{
				reason:  "CreateContainerConfigError",
				message: fmt.Sprintf("couldn't find key %s in Secret %s/%s", ref.Key, r.key.Namespace, ref.Name),
			}
		}
		env[e.Name] = string(value)
	}
	return env, nil
}

// runAgent simulates a container that runs the operator's binary, in this process.
func (r *runner) runAgent(c corev1.Container, env map[string]string) error {
	for _, name := range []string{"ETCD_INITIAL_CLUSTER", "ETCD_PEER_URLS"} {
		env[name] = ToLoopback(env[name])
	}
	env[agent.VolumeBytes] = r.dataBytes()
	env[agent.ImageVersion] = imageVersion(c.Image)
	out, err := r.opts.Agent.Run(r.ctx, c.Command[1], env, func(path string) string { return r.hostPath(c, path) })
	if err != nil {
		out += err.Error() + "\n"
	}
	r.appendLog(r.key, out)
	return err
}
