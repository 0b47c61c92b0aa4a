// Package ports reserves loopback TCP ports for the local environment.
package ports

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// The range lies below the kernel's ephemeral ports, so that no outgoing connection takes a reserved port while its
// server is restarted.
const (
	first = 12000
	last  = 32000
)

var (
	mu   sync.Mutex
	held = map[int]net.Listener{}
)

// Free reserves an unused port. The reservation holds against other processes until Release is called or this process
// exits, so a child can be restarted on the same port.
func Free() (int, error) {
	mu.Lock()
	defer mu.Unlock()
	start := rand.IntN(last - first)
	for i := range last - first {
		port := first + (start+i)%(last-first)
		if _, taken := held[port]; taken {
			continue
		}
		if lock := reserve(port); lock != nil {
			held[port] = lock
			return port, nil
		}
	}
	return 0, errors.New("reserve a port: every port from 12000 to 31999 is taken")
}

// Address reserves a port like Free and returns its loopback address.
func Address() (string, error) {
	port, err := Free()
	if err != nil {
		return "", err
	}
	return Join(port), nil
}

// Join returns the loopback address of a port.
func Join(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Release releases reserved ports.
func Release(ports ...int) {
	mu.Lock()
	defer mu.Unlock()
	for _, p := range ports {
		if f, ok := held[p]; ok {
			_ = f.Close()
			delete(held, p)
		}
	}
}

// reserve locks a port with an abstract socket named after it. Like ports, abstract sockets belong to the network
// namespace, so the lock works across users and temporary directories, and is released when the process exits.
func reserve(port int) net.Listener {
	lock, err := net.Listen("unix", "@cozy-etcd-port-"+strconv.Itoa(port))
	if err != nil {
		return nil
	}
	l, err := net.Listen("tcp", Join(port))
	if err != nil {
		_ = lock.Close()
		return nil
	}
	_ = l.Close()
	return lock
}
