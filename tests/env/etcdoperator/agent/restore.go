package agent

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// restore restores an S3 object or a file on a claim into an empty data directory. It does nothing if etcd has already
// used the directory.
func (a Agent) restore(ctx context.Context, env map[string]string, path func(string) string) (string, error) {
	data := path(env["ETCD_DATA_DIR"])
	if _, err := os.Stat(filepath.Join(data, "member")); err == nil {
		return "data folder is initialized, nothing to restore\n", nil
	}

	volume := filepath.Dir(data)
	file := filepath.Join(volume, "snapshot.db")
	fresh := filepath.Join(volume, "restored")
	if err := os.RemoveAll(fresh); err != nil {
		return "", err
	}
	if env["SNAPSHOT_DEST_KIND"] == "pvc" {
		file = filepath.Join(path(env["PVC_MOUNT_PATH"]), env["PVC_SUBPATH"])
	} else {
		bucket, err := store(env, path)
		if err != nil {
			return "", err
		}
		if err := download(ctx, bucket, env["S3_BUCKET"], env["S3_KEY"], file); err != nil {
			return "", err
		}
		defer func() { _ = os.Remove(file) }()
	}
	if err := checkFreeSpace(file, env[VolumeBytes]); err != nil {
		return "", err
	}

	args := []string{
		"snapshot",
		"restore",
		file,
		"--data-dir=" + fresh,
		"--name=" + env["ETCD_MEMBER_NAME"],
		"--initial-cluster=" + env["ETCD_INITIAL_CLUSTER"],
		"--initial-cluster-token=" + env["ETCD_INITIAL_CLUSTER_TOKEN"],
		"--initial-advertise-peer-urls=" + env["ETCD_PEER_URLS"],
	}
	if !a.CheckHash {
		args = append(args, "--skip-hash-check=true")
	}

	etcdutl := process.Spec{Name: "etcdutl", Path: filepath.Join(a.Bin, "etcdutl-"+env[ImageVersion]), Dir: volume, Args: args}
	if err := run(ctx, etcdutl); err != nil {
		return "", err
	}
	if err := os.RemoveAll(data); err != nil {
		return "", err
	}
	return "restored\n", os.Rename(fresh, data)
}

// ImageVersion is the environment variable in which the node passes the etcd version of the container's image. The real
// agent runs the etcdutl that it finds in the image.
const ImageVersion = "IMAGE_VERSION"

// VolumeBytes is the environment variable in which the node passes the size of the simulated volume. The real agent
// asks the file system.
const VolumeBytes = "VOLUME_BYTES"

// ext4 reserves about 1/reservedDivisor of a volume, plus reservedBytes.
const (
	reservedDivisor = 53
	reservedBytes   = 82 << 20
)

// checkFreeSpace requires free space of twice the snapshot size, as the real agent does.
func checkFreeSpace(file, volume string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	capacity, err := strconv.ParseInt(volume, 10, 64)
	if err != nil { // the volume has no claim
		return nil //nolint:nilerr // only the host's disk limits it
	}
	free := capacity - capacity/reservedDivisor - reservedBytes
	want := 2 * info.Size()
	if want > free {
		return fmt.Errorf("not enough space on the data volume: %d bytes are free, and twice the snapshot are %d",
			free, want)
	}
	return nil
}

func download(ctx context.Context, client *s3.Client, bucket, key, to string) error {
	object, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String(bucket), Key: aws.String(key)})
	if err != nil {
		return fmt.Errorf("read s3://%s/%s: %w", bucket, key, err)
	}
	defer func() { _ = object.Body.Close() }()
	file, err := os.Create(to)
	if err != nil {
		return err
	}
	if _, err := io.Copy(file, object.Body); err != nil {
		_ = file.Close()
		return fmt.Errorf("read s3://%s/%s: %w", bucket, key, err)
	}
	return file.Close()
}

// run runs a child process and returns an error if it fails.
func run(ctx context.Context, spec process.Spec) error {
	child, err := process.Start(ctx, spec)
	if err != nil {
		return err
	}
	select {
	case <-child.Done():
	case <-ctx.Done():
		child.Kill()
	}
	if err := child.Err(); err != nil {
		return fmt.Errorf("%s: %w: %s", spec.Name, err, child.LogTail(1024))
	}
	return nil
}
