package location

import (
	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Snapshot returns the object that the named snapshot has in a destination.
func Snapshot(destination backupstrategy.Destination, name string) Source {
	return Source{S3Object: destination.Object(destination.ObjectKey(name))}
}

// StoreConfig returns the configuration of an S3 client for a destination's bucket. credentials is the data of a
// Secret, and from is how error messages refer to that Secret. The strategy's CAs are not included: see
// storeca.AddNamespaceTrust.
func StoreConfig(destination backupstrategy.Destination, credentials map[string][]byte, from string) s3.Config {
	return s3.Config{
		Endpoint:        destination.Endpoint,
		Bucket:          destination.Bucket,
		Region:          destination.Region,
		ForcePathStyle:  destination.ForcePathStyle,
		AccessKeyID:     string(credentials[etcdv1alpha2.AccessKeyIDKey]),
		SecretAccessKey: string(credentials[etcdv1alpha2.SecretAccessKeyKey]),
		CredentialsFrom: from,
		SkipVerify:      destination.TLS.AlwaysSkipsVerify(),
		TrustAdvice:     "add that CA to store.caBundle of the chart etcd-controller",
	}
}
