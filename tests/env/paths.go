package env

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"

	cmapi "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	k8sruntime "k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
)

// Root returns the repository root: the nearest parent of the working directory, or else of this source file, that
// contains tests/env.
func Root() (string, error) {
	var starts []string
	if wd, err := os.Getwd(); err == nil {
		starts = append(starts, wd)
	}
	if _, file, _, ok := runtime.Caller(0); ok && filepath.IsAbs(file) {
		starts = append(starts, filepath.Dir(file))
	}
	for _, dir := range starts {
		for ; ; dir = filepath.Dir(dir) {
			if _, err := os.Stat(filepath.Join(dir, "tests", "env", "env.go")); err == nil {
				return dir, nil
			}
			if dir == filepath.Dir(dir) {
				break
			}
		}
	}
	return "", errors.New("repository root not found: run this from inside the repository")
}

// Bin returns the directory of the built tools.
func Bin() (string, error) {
	root, err := Root()
	return defaultBin(root), err
}

func defaultBin(root string) string {
	if bin := os.Getenv("COZY_ETCD_BIN"); bin != "" {
		return bin
	}
	return filepath.Join(root, "bin")
}

// Scheme returns the scheme of Env.Client: our kinds, the mirrored kinds, and those of Kubernetes and cert-manager.
func Scheme() *k8sruntime.Scheme {
	s := api.NewScheme()
	utilruntime.Must(cmapi.AddToScheme(s))
	return s
}
