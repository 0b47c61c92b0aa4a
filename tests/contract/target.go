// Package contract describes the behaviour of the cozystack etcd-operator (v1alpha2) as a list of facts. A fact uses only the Kubernetes
// API, etcd and S3, so the same facts run against the fake operator and against the real one.
package contract

import (
	"context"
	"net"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Dialer connects to the client port of <member>.<cluster>.<namespace>.svc or <service>.<namespace>.svc.
type Dialer func(ctx context.Context, host string) (net.Conn, error)

// Store is an S3 bucket and the two addresses of its server.
type Store struct {
	Inside, Outside      string // endpoints as Pods and as this process see the server
	Bucket, Region       string
	AccessKey, SecretKey string
	// Denying is an endpoint for Pods that answers 403 for missing objects, as S3 does without permission to list. If it is empty, the
	// facts that need it are skipped.
	Denying string
}

// Client returns an S3 client for the Outside endpoint.
func (s Store) Client() *s3.Client {
	return s3.New(s3.Options{
		Region: s.Region, BaseEndpoint: aws.String(s.Outside), UsePathStyle: true,
		Credentials:                credentials.NewStaticCredentialsProvider(s.AccessKey, s.SecretKey, ""),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	})
}

// Target is the operator under test.
type Target struct {
	Client client.WithWatch
	Dial   Dialer
	Store  Store
	// ClusterDomain is the domain in reverse DNS answers.
	ClusterDomain string
	// Version is an etcd version that the target can run. OtherMinor is one of another minor version; if empty, its fact is skipped.
	Version, OtherMinor string
	// RestoresOnce is true from v0.6.0 on, where only the Pods of a seed that has never run have init containers.
	RestoresOnce bool
	// HasTolerations is true from v0.6.0 on, and for the fake.
	HasTolerations bool
	// Guarded means that our controller or its policy keeps the operator from deleting members. That skips the fact
	// that the operator keeps them in an outage.
	Guarded bool
	// AuthLatch is how long a snapshot waits for authentication to be enabled: 15 minutes on a real operator. Zero skips its fact.
	AuthLatch time.Duration
	// Bin is a directory that contains etcdutl-<version>.
	Bin string
	// Patience is the timeout of one step. Steps that take a second with the fake can take minutes on a real node.
	Patience time.Duration
	// Quiet is how long a state must persist to count as stable.
	Quiet time.Duration
}
