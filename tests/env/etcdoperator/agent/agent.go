// Package agent simulates the two programs that the operator runs in Pods from its own binary. One uploads a snapshot to
// S3, and the other restores a member's data directory from S3 or from a claim.
package agent

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Agent provides what a container would get from its image and its network.
type Agent struct {
	// Dial connects to a Service or member name, without port.
	Dial func(ctx context.Context, host string) (net.Conn, error)
	Bin  string // directory with etcdutl-<version>
	// TrustAnyName and CheckHash make the agents deviate from the real ones.
	TrustAnyName bool
	CheckHash    bool
}

// Run simulates one container and returns its output. path translates container paths to host paths.
func (a Agent) Run(
	ctx context.Context, command string, env map[string]string, path func(string) string,
) (string, error) {
	switch command {
	case "snapshot-agent":
		return a.snapshot(ctx, env, path)
	case "install-tools":
		return "", nil // the restore runs in this process, and needs no copy of a binary
	case "restore-agent":
		return a.restore(ctx, env, path)
	default:
		return "", fmt.Errorf("unknown command %q", command)
	}
}

// trustedRoots returns the CAs in the files that AWS_CA_BUNDLE and S3_CA_FILE name, or nil for the system's. As with the
// SDK's default configuration, a file must be valid even for plain HTTP.
func trustedRoots(env map[string]string, path func(string) string) (*x509.CertPool, error) {
	var roots *x509.CertPool
	for _, variable := range []string{"AWS_CA_BUNDLE", "S3_CA_FILE"} {
		if env[variable] == "" {
			continue
		}
		text, err := os.ReadFile(path(env[variable]))
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", variable, err)
		}
		if roots == nil {
			roots = x509.NewCertPool()
		}
		if !roots.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no certificate", variable)
		}
	}
	return roots, nil
}

// store returns the agent's S3 client.
func store(env map[string]string, path func(string) string) (*s3.Client, error) {
	roots, err := trustedRoots(env, path)
	if err != nil {
		return nil, err
	}
	transport := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.TLSClientConfig.RootCAs = roots
		t.TLSClientConfig.InsecureSkipVerify = env["S3_INSECURE_SKIP_TLS_VERIFY"] == "true"
	})

	region := env["S3_REGION"]
	if region == "" {
		region = "us-east-1"
	}
	return s3.New(s3.Options{
		Region:       region,
		BaseEndpoint: aws.String(env["S3_ENDPOINT"]),
		UsePathStyle: env["S3_FORCE_PATH_STYLE"] == "true",
		Credentials: credentials.NewStaticCredentialsProvider(
			env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"], ""),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
		HTTPClient:                 transport,
	}), nil
}
