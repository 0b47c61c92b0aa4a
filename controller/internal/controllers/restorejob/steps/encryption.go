package steps

import (
	"context"
	"maps"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/impact"
)

// checkEncryption finds the encryption keys that the snapshot needs, but that the API servers do not have.
//
// It checks each root. A root is the first path segment of a control plane's etcd keys. An encryption key is known if
// it is in the control plane's EncryptionConfiguration. If the configuration cannot be read, a key is known if a value
// in the running etcd is encrypted with it. member names the etcd member to read these values from.
func (r Reviewer) checkEncryption(
	ctx context.Context, survey impact.Survey, facts database.Facts, member string,
) impact.Encryption {
	ctx, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()
	live := &liveValues{Reviewer: r, member: member}
	defer live.close()

	var result impact.Encryption
	controlPlaneByRoot := survey.Users()
	for _, root := range slices.Sorted(maps.Keys(facts.Encryption)) {
		schema := backupstrategy.Schema(root)
		if !survey.Writes(schema) {
			continue
		}

		neededKeys := facts.Encryption[root]
		missing, checked := r.keysNotConfigured(ctx, controlPlaneByRoot[schema], neededKeys)
		if !checked {
			missing, checked = live.keysNotInUse(ctx, root, neededKeys)
		}

		slices.Sort(missing)
		for _, name := range slices.Compact(missing) {
			entry := name + " (" + survey.NameOf(schema) + ")"
			if checked {
				result.Unknown.Add(entry)
			} else {
				result.Unchecked.Add(entry)
			}
		}
	}
	return result
}

// keysNotConfigured returns the encryption keys that are not in a control plane's EncryptionConfiguration. checked is
// false if there is no control plane, or if its configuration cannot be read.
func (r Reviewer) keysNotConfigured(
	ctx context.Context, controlPlane *kamajiv1alpha1.TenantControlPlane, keys []database.EncryptionKey,
) (missing []string, checked bool) {
	if controlPlane == nil {
		return nil, false
	}
	config, err := r.Finder().EncryptionOf(ctx, controlPlane)
	if err != nil {
		log.FromContext(ctx).V(1).Info("comparing encryption keys with live values",
			"controlPlane", controlPlane.Name, "cause", err)
		return nil, false
	}
	return config.Missing(keys), true
}

// liveValues reads values from one member of the running etcd. It connects at the first use.
type liveValues struct {
	Reviewer
	member   string
	keySpace etcd.KeySpace
	// err is the first error of connecting or reading. After an error, nothing more is read for any root.
	err error
}

// keysNotInUse returns the encryption keys that no live value below a root is encrypted with. checked is false if no
// key is needed, if the root has no values, or if the values could not be read.
func (l *liveValues) keysNotInUse(
	ctx context.Context, root string, keys []database.EncryptionKey,
) (missing []string, checked bool) {
	for _, key := range keys {
		// Identity stands for values that are not encrypted, and so need no key.
		if key.Name != database.Identity {
			missing = append(missing, key.Name)
		}
	}
	if len(missing) == 0 {
		return nil, false
	}

	l.connect(ctx)
	if l.err != nil {
		return missing, false
	}

	// Secrets are read first, to keep the search short. Unless the encryption key was rotated, the first Secret already
	// uses it.
	for _, folder := range []string{"/" + root + "/secrets", "/" + root} {
		// The character 0 follows the slash, so this range has exactly the keys below the folder.
		for kv, err := range l.keySpace.Range(ctx, []byte(folder+"/"), []byte(folder+"0")) {
			if err != nil {
				l.err = err
				return missing, false
			}
			checked = true

			used := database.EncryptionKeyOf(kv.Value)
			missing = slices.DeleteFunc(missing, func(name string) bool { return name == used })
			if len(missing) == 0 {
				return missing, true
			}
		}
	}
	return missing, checked
}

// connect connects to the member, unless that was already tried.
func (l *liveValues) connect(ctx context.Context) {
	if l.keySpace == nil && l.err == nil {
		l.keySpace, l.err = l.DialMember(ctx, l.member)
	}
}

func (l *liveValues) close() {
	if l.keySpace != nil {
		_ = l.keySpace.Close()
	}
}
