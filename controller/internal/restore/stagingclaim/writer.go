package stagingclaim

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

const (
	// startLimit is how long a writer may take to get its node, its volumes and its image, and to respond.
	startLimit = 3 * time.Minute
	// pollInterval is how often the writer's Pod is read, which is not in the controller's cache.
	pollInterval = 250 * time.Millisecond
	dialTimeout  = 10 * time.Second
	// maxTextBytes bounds the writer's response, because a tenant may control that Pod.
	maxTextBytes = 4 << 10
)

// Fill creates the missing claims and a writer, and calls stage while that Pod starts. It deletes the Pod afterwards,
// so that the first member can mount the claim. After an error, the claims stay until Release.
func (c *Claims) Fill(ctx context.Context, target Target, stage func(verifier.Send) error) error {
	// The writer of an interrupted attempt accepts only that attempt's key.
	if err := c.deleteWriter(ctx, target.Cluster.Namespace, target.Job); err != nil {
		return err
	}
	identity, err := podtls.NewIdentity()
	if err != nil {
		return err
	}
	if err := c.create(ctx, c.Client, target, identity.Public()); err != nil {
		return err
	}

	err = stage(func(ctx context.Context, checksum string, write func(io.Writer) error) error {
		connection, err := c.awaitWriter(ctx, target, identity)
		if err != nil {
			return err
		}
		defer func() { _ = connection.Close() }()
		return put(ctx, connection, checksum, write)
	})
	if err != nil {
		return err
	}
	return c.deleteWriter(ctx, target.Cluster.Namespace, target.Job)
}

func (c *Claims) deleteWriter(ctx context.Context, namespace string, job types.UID) error {
	pod, err := helperpod.Find(ctx, c.Reader, namespace, podName(job))
	if err != nil || pod == nil {
		return err
	}
	return helperpod.Delete(ctx, c.Client, pod)
}

// awaitWriter returns a connection to the writer once it listens.
func (c *Claims) awaitWriter(ctx context.Context, target Target, identity podtls.Identity) (net.Conn, error) {
	name := podName(target.Job)
	giveUp := c.Now().Add(startLimit)
	for {
		pod, err := helperpod.Find(ctx, c.Reader, target.Cluster.Namespace, name)
		switch {
		case err != nil:
			return nil, err
		case pod == nil:
			return nil, fmt.Errorf("Pod %s was deleted before it had received the snapshot", name)
		case pods.Ended(pod):
			return nil, fmt.Errorf("Pod %s has ended: %s", name, cmp.Or(pods.Diagnose(pod, c.Now()), string(pod.Status.Phase)))
		}

		connection, err := c.dial(ctx, pod, identity)
		if err == nil {
			return connection, nil
		}
		if c.Now().After(giveUp) {
			return nil, refusal("Pod %s, which fills the temporary PersistentVolumeClaim %s, did not respond within %s: %v",
				name, target.Claims[0].Name, startLimit, err)
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return nil, fmt.Errorf("wait for Pod %s (%w): %w", name, err, ctx.Err())
		}
	}
}

func (c *Claims) dial(ctx context.Context, pod *corev1.Pod, identity podtls.Identity) (net.Conn, error) {
	if pod.Status.Phase != corev1.PodRunning || pod.Status.PodIP == "" || podtls.PublicKey(pod) == "" {
		return nil, errors.New(cmp.Or(pods.Diagnose(pod, c.Now()), "it has not started; see the events of the Pod and the claim"))
	}
	config, err := identity.ClientConfig(pod)
	if err != nil {
		return nil, err
	}

	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: config}
	connection, err := dialer.DialContext(ctx, "tcp", c.Resolve.Address(net.JoinHostPort(pod.Status.PodIP, port)))
	if err != nil {
		return nil, fmt.Errorf("a network policy must admit the controller to its port %s: %w", port, err)
	}
	return connection, nil
}

// put sends the snapshot over a connection. It calls write in the caller's goroutine.
func put(ctx context.Context, connection net.Conn, checksum string, write func(io.Writer) error) error {
	body, content := io.Pipe()
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, "https://writer"+snapshotURLPath, body)
	if err != nil {
		return err
	}
	request.Header.Set(checksumHeader, checksum)

	answered := make(chan error, 1)
	go func() {
		answered <- exchange(connection, request)
		_ = body.Close()
	}()
	writeErr := write(content)
	_ = content.CloseWithError(writeErr)

	// If the writer has answered early, its answer explains why the pipe was closed.
	if answer := <-answered; answer != nil && (writeErr == nil || errors.Is(writeErr, io.ErrClosedPipe)) {
		return answer
	}
	return writeErr
}

func exchange(connection net.Conn, request *http.Request) error {
	transport := &http.Transport{
		DialTLSContext:         func(context.Context, string, string) (net.Conn, error) { return connection, nil },
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: maxTextBytes,
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("send the snapshot to its temporary claim: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode == http.StatusOK {
		return nil
	}

	message, _ := io.ReadAll(io.LimitReader(response.Body, maxTextBytes))
	cause := strings.TrimSpace(string(message))
	if response.StatusCode == http.StatusInsufficientStorage {
		return refusal("the volume of the temporary claim is full: %s. Free space on its node or in its storage pool", cause)
	}
	return fmt.Errorf("store the snapshot on its temporary claim: %s", cause)
}
