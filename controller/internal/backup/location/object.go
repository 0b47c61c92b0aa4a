package location

// Source is an object in S3.
type Source struct {
	Endpoint              string `json:"endpoint"`
	Bucket                string `json:"bucket"`
	Key                   string `json:"key"`
	Region                string `json:"region,omitempty"`
	ForcePathStyle        bool   `json:"forcePathStyle,omitempty"`
	CredentialsSecretName string `json:"credentialsSecretName"`
	SizeBytes             int64  `json:"sizeBytes,omitempty"` // as recorded at the backup; 0 where it was not
	Checksum              string `json:"checksum,omitempty"`  // sha256:<hex> as recorded; empty where it was not
}
