package helm

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// CurrentRevisions returns the newest revision of a release, followed by the deployed one if that is another. The two
// differ while Helm upgrades or rolls back, and after that has failed. There are none if the release is uninstalled, is
// being uninstalled, or is not found.
//
// Helm may keep as little as one revision, and prunes all old ones except the deployed one, which leaves a gap. So the
// search tries every revision within reach of start, and within reach of each revision that it finds.
func CurrentRevisions(ctx context.Context, r client.Reader, release client.ObjectKey, start, reach int) ([]int, error) {
	var newest, deployed int
	var newestStatus string
	for revision := max(1, start-reach); revision <= max(start, newest)+reach; revision++ {
		status, err := RevisionStatus(ctx, r, release, revision)
		if err != nil {
			return nil, err
		}
		if status != "" {
			newest, newestStatus = revision, status
		}
		if status == StatusDeployed {
			deployed = revision
		}
	}

	switch {
	case newest == 0, newestStatus == statusUninstalling, newestStatus == statusUninstalled:
		return nil, nil
	case deployed == 0, deployed == newest:
		return []int{newest}, nil
	}
	return []int{newest, deployed}, nil
}

// Manifest returns the manifest of a revision.
func Manifest(ctx context.Context, r client.Reader, release client.ObjectKey, revision int) (string, error) {
	secret := &corev1.Secret{}
	name := SecretName(release.Name, revision)
	if err := r.Get(ctx, client.ObjectKey{Namespace: release.Namespace, Name: name}, secret); err != nil {
		return "", fmt.Errorf("read the Helm release Secret %s: %w", name, err)
	}
	decoded, err := Decode(secret.Data["release"])
	if err != nil {
		return "", fmt.Errorf("decode the Helm release Secret %s: %w", name, err)
	}
	return decoded.Manifest, nil
}
