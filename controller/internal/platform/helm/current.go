package helm

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// CurrentRevisions returns the newest revision of a release, followed by the deployed one if that is another. The two
// differ while Helm upgrades or rolls back, and after that has failed. There are none if the release is uninstalled, is
// being uninstalled, or is not found. The search begins at the revision start.
func CurrentRevisions(ctx context.Context, r client.Reader, release client.ObjectKey, start int) ([]int, error) {
	found, err := findRevision(ctx, r, release, start)
	if err != nil || found == 0 {
		return nil, err
	}

	newest, newestStatus := found, ""
	for revision := found; revision < found+lastRevision; revision++ {
		status, err := RevisionStatus(ctx, r, release, revision)
		if err != nil {
			return nil, err
		}
		if status == "" {
			break
		}
		newest, newestStatus = revision, status
	}
	switch newestStatus {
	case statusUninstalling, statusUninstalled:
		return nil, nil
	case StatusDeployed:
		return []int{newest}, nil
	}

	// Helm prunes old revisions except the deployed one, so a gap follows that revision after many failures.
	for revision := newest - 1; revision > max(0, newest-lastRevision); revision-- {
		status, err := RevisionStatus(ctx, r, release, revision)
		if err != nil {
			return nil, err
		}
		if status == StatusDeployed {
			return []int{newest, revision}, nil
		}
	}
	return []int{newest}, nil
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
