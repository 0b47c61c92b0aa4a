// Package helm reads the Secrets in which Helm stores its releases.
package helm

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// Helm sets these annotations on the objects of a release.
const (
	AnnotationReleaseName      = "meta.helm.sh/release-name"
	AnnotationReleaseNamespace = "meta.helm.sh/release-namespace"
)

// AnnotationResourcePolicy with the value PolicyKeep keeps Helm from deleting an object.
const (
	AnnotationResourcePolicy = "helm.sh/resource-policy"
	PolicyKeep               = "keep"
)

// LabelStatus on a release Secret is the revision's status, such as StatusDeployed.
const LabelStatus = "status"

// Values of LabelStatus.
const (
	StatusDeployed       = "deployed"
	StatusFailed         = "failed"
	StatusPendingInstall = "pending-install"
	statusUninstalling   = "uninstalling"
	statusUninstalled    = "uninstalled"
)

// maxReleaseBytes bounds a decompressed release.
const maxReleaseBytes = 32 << 20

// gzipMagic starts every gzip stream.
var gzipMagic = []byte{0x1f, 0x8b, 0x08}

// Release is one revision of a release.
type Release struct {
	Manifest string `json:"manifest"`
	// Config holds the values that the installer supplied.
	Config json.RawMessage `json:"config"`
	Chart  struct {
		Metadata struct {
			Name    string `json:"name"`
			Version string `json:"version"`
		} `json:"metadata"`
	} `json:"chart"`
}

// Decode reads the key "release" of a release Secret, which holds gzipped JSON in base64.
func Decode(data []byte) (Release, error) {
	raw, err := base64.StdEncoding.DecodeString(string(data))
	if err != nil {
		return Release{}, errors.New("it is not valid base64")
	}
	if bytes.HasPrefix(raw, gzipMagic) {
		unzipped, err := gzip.NewReader(bytes.NewReader(raw))
		if err != nil {
			return Release{}, err
		}
		if raw, err = io.ReadAll(io.LimitReader(unzipped, maxReleaseBytes)); err != nil {
			return Release{}, err
		}
	}

	var release Release
	if err := json.Unmarshal(raw, &release); err != nil {
		return Release{}, errors.New("it is not valid JSON")
	}
	return release, nil
}

// SecretName returns the name of the Secret that holds a revision.
func SecretName(release string, revision int) string {
	return fmt.Sprintf("sh.helm.release.v1.%s.v%d", release, revision)
}

// Limits of the search for a revision. Helm keeps the last ten revisions by default, and Flux five. The search tries
// every denseStep-th revision up to denseUntil, and then every sparseStep-th up to lastRevision. From a revision that
// exists, it looks at up to maxHistory revisions in each direction.
const (
	lastRevision = 2000
	denseUntil   = 60
	denseStep    = 3
	sparseStep   = 10
	maxHistory   = 300
)

// DeployedRevision finds the deployed revision of a release without the permission to list Secrets. It returns 0 if it
// finds none. A release's history is a run of consecutive revisions. DeployedRevision tries revision numbers until one
// exists, and then searches the history from there.
func DeployedRevision(ctx context.Context, r client.Reader, release client.ObjectKey) (int, error) {
	revision, err := findRevision(ctx, r, release)
	if err != nil || revision == 0 {
		return 0, err
	}
	return deployedAround(ctx, r, release, revision)
}

// findRevision returns a revision that exists, or 0.
func findRevision(ctx context.Context, r client.Reader, release client.ObjectKey) (int, error) {
	for revision := 1; revision <= lastRevision; {
		status, err := RevisionStatus(ctx, r, release, revision)
		switch {
		case err != nil:
			return 0, err
		case status != "":
			return revision, nil
		case revision <= denseUntil:
			revision += denseStep
		default:
			revision += sparseStep
		}
	}
	return 0, nil
}

// deployedAround searches the history in both directions from an existing revision, and returns the deployed revision
// or 0. It looks at newer revisions first. Older revisions matter if all newer ones are failed upgrades.
func deployedAround(ctx context.Context, r client.Reader, release client.ObjectKey, start int) (int, error) {
	const newer, older = 1, -1
	for _, direction := range []int{newer, older} {
		for distance := range maxHistory {
			revision := start + distance*direction
			status, err := RevisionStatus(ctx, r, release, revision)
			if err != nil {
				return revision, err
			}
			if status == StatusDeployed {
				return revision, nil
			}
			if status == "" {
				break // The history ends here.
			}
		}
	}
	return 0, nil
}

// RevisionStatus returns the status of a revision, or "" if its Secret does not exist.
func RevisionStatus(ctx context.Context, r client.Reader, release client.ObjectKey, revision int) (string, error) {
	secret := apis.Metadata(corev1.SchemeGroupVersion.WithKind("Secret"))
	name := SecretName(release.Name, revision)
	key := client.ObjectKey{Namespace: release.Namespace, Name: name}
	if err := r.Get(ctx, key, secret); client.IgnoreNotFound(err) != nil {
		return "", fmt.Errorf("read the Helm release Secret %s: %w", name, err)
	}
	return secret.Labels[LabelStatus], nil
}
