package s3_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"strings"
	"testing"
)

// withProxy is set in the child process of the test that needs a proxy in its environment.
const withProxy = "COZY_ETCD_TEST_WITH_PROXY"

// TestMain isolates the tests from the machine's proxy and DNS, which may be slow, missing, or resolve every name.
func TestMain(m *testing.M) {
	if os.Getenv(withProxy) == "" {
		for _, name := range []string{"HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy"} {
			_ = os.Unsetenv(name)
		}
	}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go serveDNS(server)
		return client, nil
	}}
	os.Exit(m.Run())
}

// Names under domain resolve to the loopback address.
const domain = "s3.test"

// serveDNS serves DNS on one connection. It resolves names under domain, and returns NXDOMAIN for all others.
func serveDNS(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	for {
		var size [2]byte
		if _, err := io.ReadFull(conn, size[:]); err != nil {
			return
		}
		message := make([]byte, binary.BigEndian.Uint16(size[:]))
		if _, err := io.ReadFull(conn, message); err != nil || len(message) < 17 {
			return
		}
		message = dnsResponse(message)
		if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...)); err != nil {
			return
		}
	}
}

func dnsResponse(message []byte) []byte {
	const header, typeA = 12, 1
	end := header + bytes.IndexByte(message[header:], 0) + 1
	var known []byte
	for label := range strings.SplitSeq(domain, ".") {
		known = append(append(known, byte(len(label))), label...)
	}
	message[2] |= 0x80 // an answer
	message[3] = 0x80  // recursion is available
	if !bytes.HasSuffix(message[:end-1], known) {
		message[3] |= 3 // the name does not exist
		return message
	}
	answers := message[: end+4 : end+4]
	clear(answers[6:header]) // nothing follows the question
	if binary.BigEndian.Uint16(message[end:]) == typeA {
		answers[7] = 1
		answers = append(answers, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
	}
	return answers
}
