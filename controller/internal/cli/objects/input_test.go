package objects_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

func TestListsAreReadAlikeInEverySpelling(t *testing.T) {
	file := fakeSnapshot(t, defaultNamespace("/r/"), configMap("/r/configmaps/shop/a", "x"), configMap("/r/configmaps/other/a", "x"),
		object("/r/secrets/store/b", "v1", "Secret", "type: Opaque"))
	for _, args := range []string{
		"-N|store,shop", "-N|store|-N|shop", "-N| store, shop,", "-N|store,|shop", "cm, secret|-N|shop store", "cm,|secret|-N=shop,store",
	} {
		assert.Len(t, run(t, 0, append([]string{"ls", file}, strings.Split(args, "|")...)...).rows(), 2, args)
	}
	for namespace, want := range map[string]string{"STORE": "write store", "a/b": "not the name of a namespace", ",": "no name"} {
		assert.Contains(t, run(t, command.ExitUsage, "ls", file, "-N", namespace).stderr, want)
	}
}

func TestATokenSecretSurvivesBeingApplied(t *testing.T) {
	file := fakeSnapshot(t, defaultNamespace("/r/"), object("/r/serviceaccounts/shop/ci", "v1", "ServiceAccount", "secrets: []"),
		write{"/r/secrets/shop/ci", `{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
 data: {token: b2xk, namespace: c2hvcA==},
 metadata: {name: ci, annotations: {kubernetes.io/service-account.name: ci, kubernetes.io/service-account.uid: old}}}`})
	r := run(t, 0, "get", file, "secret,sa", "--show-secrets")
	assert.Regexp(t, `(?s)kind: ServiceAccount.*kind: Secret.*service-account.name: ci`, r.stdout)
	assert.NotRegexp(t, "service-account.uid|b2xk", r.stdout)
	assert.Contains(t, r.stderr, "gets a new token")
}
