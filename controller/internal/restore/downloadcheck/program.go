package downloadcheck

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Command is the subcommand of the controller's program that runs in the Pod.
const Command = "check-download"

// The program reads the same variables as the operator's restore container.
const (
	envEndpoint   = "S3_ENDPOINT"
	envBucket     = "S3_BUCKET"
	envKey        = "S3_KEY"
	envRegion     = "S3_REGION"
	envPathStyle  = "S3_FORCE_PATH_STYLE"
	envCABundle   = "AWS_CA_BUNDLE"
	envCAFile     = "S3_CA_FILE"
	envSkipVerify = "S3_INSECURE_SKIP_TLS_VERIFY"
)

const (
	// requestAttempts is the default of the operator's SDK.
	requestAttempts = 3
	// responseTimeout lets all attempts of a request end within Limit, so that the result can name the cause.
	responseTimeout = 15 * time.Second
	// outageTolerance is how long the download is repeated while the store is unavailable.
	outageTolerance = 30 * time.Second
	outagePause     = time.Second
	// lastAttemptGrace is how long a repetition may continue after outageTolerance. Their sum is below Limit.
	lastAttemptGrace = 25 * time.Second
	// maxCauseBytes keeps a result within the 4096 bytes of a termination message, even if JSON escapes every byte.
	maxCauseBytes = 640
)

// Run tries the download that the environment describes, and writes the Result to a file. A failed download is a
// result, and not an error.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet(Command, flag.ContinueOnError)
	resultFile := flags.String("result-file", "", "the file to which the result is written")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *resultFile == "" {
		return errors.New("--result-file is required")
	}

	if err := useMemberProxy(); err != nil {
		return err
	}
	result := tryDownload(ctx, os.Getenv, outageTolerance)
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("the download was interrupted: %w", err)
	}

	result.Cause = text.Truncate(result.Cause, maxCauseBytes)
	encoded, err := json.Marshal(result)
	if err != nil {
		return err
	}
	return os.WriteFile(*resultFile, encoded, 0o600)
}

func tryDownload(ctx context.Context, getenv func(string) string, tolerance time.Duration) downloadresult.Result {
	roots, err := readRoots(getenv(envCABundle))
	if err != nil {
		return downloadresult.Result{Outcome: downloadresult.Failed, Cause: err.Error()}
	}
	var strategyCAs []byte
	advice := "add the store's CA to store.caBundle of the chart etcd-controller"
	if file := getenv(envCAFile); file != "" {
		if strategyCAs, err = os.ReadFile(file); err != nil {
			return downloadresult.Result{Outcome: downloadresult.Failed, Cause: "read the store's CAs: " + err.Error()}
		}
		advice = "add the store's CA to the Secret that the strategy's caSecretRef names"
	}

	bucket := s3.New(s3.Config{
		Endpoint:        getenv(envEndpoint),
		Bucket:          getenv(envBucket),
		Region:          getenv(envRegion),
		ForcePathStyle:  getenv(envPathStyle) == "true",
		AccessKeyID:     getenv(etcdv1alpha2.AccessKeyIDKey),
		SecretAccessKey: getenv(etcdv1alpha2.SecretAccessKeyKey),
		Roots:           roots,
		ExtraCAs:        string(strategyCAs),
		SkipVerify:      getenv(envSkipVerify) == "true",
		TrustAdvice:     advice,
		Stall:           responseTimeout,
		MaxAttempts:     requestAttempts,
	})

	download := func(ctx context.Context) *s3.DownloadError { return bucket.TryOperatorDownload(ctx, getenv(envKey)) }
	failure := downloadDespiteOutage(ctx, download, tolerance)
	switch {
	case failure == nil:
		return downloadresult.Result{Outcome: downloadresult.Passed}
	case failure.SecondRange:
		return downloadresult.Result{Outcome: downloadresult.SecondRangeFailed, Cause: failure.Error()}
	case failure.NoResponse:
		return downloadresult.Result{Outcome: downloadresult.Unreachable, Cause: failure.Error()}
	}
	return downloadresult.Result{Outcome: downloadresult.Failed, Cause: failure.Error()}
}

// downloadDespiteOutage repeats a download that gets no response, or one such as 503 or 429. A member survives a short
// outage too, because the kubelet restarts its restore container.
func downloadDespiteOutage(
	ctx context.Context, download func(context.Context) *s3.DownloadError, tolerance time.Duration,
) *s3.DownloadError {
	giveUp := time.Now().Add(tolerance)
	failure := download(ctx)

	// A repetition that hangs must not hide the failure: a check without a result refuses fewer restores.
	ctx, cancel := context.WithDeadline(ctx, giveUp.Add(lastAttemptGrace))
	defer cancel()
	for failure != nil && errors.Is(failure, store.ErrUnavailable) && time.Now().Before(giveUp) {
		select {
		case <-ctx.Done():
			return failure
		case <-time.After(outagePause):
		}

		repeated := download(ctx)
		if repeated != nil && ctx.Err() != nil {
			return failure
		}
		failure = repeated
	}
	return failure
}

// readRoots returns the CAs in a PEM file. As in the operator, they replace the system roots. Without a file name it
// returns nil, which means the system roots.
func readRoots(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	bundle, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read the CA bundle: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(bundle) {
		return nil, fmt.Errorf("the CA bundle %s has no certificate", file)
	}
	return roots, nil
}
