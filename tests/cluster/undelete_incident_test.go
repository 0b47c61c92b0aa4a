package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	askForMembers = "(?i)ask its owner to bring the members back"
	askForQuota   = "(?i)ask its owner to raise the quota"
)

// incident is a state of the parent's etcd.
type incident struct {
	name string
	// refusal is a regular expression for what a refused undelete tells the tenant. Without one, the undelete must succeed.
	refusal string
	// enter breaks the etcd, and returns what its owner does to repair it.
	enter func(*cell) (repair func())
}

var incidents = []incident{
	{"pods-ended", askForMembers, func(c *cell) func() {
		endPods(c)
		return c.awaitHealthy
	}},
	{"pods-stuck", askForMembers, endAndHoldPods},
	{"node-dead", "", func(c *cell) func() {
		if setting("NODE", "") == "" || setting("STOP_NODE", "") == "" || setting("START_NODE", "") == "" {
			c.t.Skip("needs NODE, STOP_NODE, START_NODE; see README.md")
		}
		c.state.node = stopNode
		c.member = c.chooseMember()
		start := sync.OnceFunc(func() { stopNode(c.t, c.cluster, false) })
		c.t.Cleanup(start)
		stopNode(c.t, c.cluster, true)
		awaitMemberDown(c)
		return start
	}},
	{"nospace", askForQuota, func(c *cell) func() {
		c.member = c.follower()
		fill(c)
		return func() { c.mustSucceed(raiseQuota(c)) }
	}},
}

// endAndHoldPods ends all member Pods, and keeps them from being replaced.
func endAndHoldPods(c *cell) (release func()) {
	pods := c.members()
	release = sync.OnceFunc(func() {
		for i := range pods {
			require.NoError(c.t, client.IgnoreNotFound(c.Patch(context.Background(), &pods[i], removeFinalizers)))
		}
	})
	c.t.Cleanup(release)
	for i := range pods {
		c.patch(&pods[i], `{"metadata":{"finalizers":["example.com/hold"]}}`)
	}
	endPods(c)
	return release
}

// TestUndeleteIncident breaks one etcd in several ways, one after another. Each time, a child tenant undeletes a namespace of its
// application, and backs that application up.
func TestUndeleteIncident(t *testing.T) {
	cl := connect(t)
	cl.needKamaji(t)
	parent := newCell(t, cl, state{}, nil).tenant
	s := newTenantUser(parent.newChild(), parent)
	if node := setting("NODE", ""); node != "" {
		s.prod.avoid(node)
	}
	s.connectShop()
	stage.Plan(t, parent, parent.key(release), "Etcd", setting("BACKUP_CLASS", "etcd-s3"),
		append(loggedPlan, "descendants.enabled=true", "descendants.interval=1m")...)
	parent.awaitBaseOtherThan("")
	s.shop.Create()
	for _, i := range incidents {
		if !t.Run(i.name, func(t *testing.T) { s.in(t).survive(i) }) {
			return // the etcd may still be broken
		}
	}
}

// avoid moves the API server off a node.
func (p controlPlane) avoid(node string) {
	p.patch(&kamajiv1alpha1.TenantControlPlane{ObjectMeta: p.meta(p.name)}, fmt.Sprintf(`{"spec":{"controlPlane":{"deployment":{
		"affinity":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[
		{"matchFields":[{"key":"metadata.name","operator":"NotIn","values":[%q]}]}]}}}}}}}`, node))
	eventually(p.t, "one API server on another node", func(ctx context.Context) error {
		pods, err := p.pods(ctx, client.MatchingLabels{"kamaji.clastix.io/name": p.name})
		return errors.Join(err, unless(len(pods) == 1 && ready(pods[0]) && pods[0].Spec.Affinity != nil, "there are %d Pods", len(pods)))
	})
}

// in returns a copy that reports to a subtest.
func (s selfService) in(t *testing.T) *selfService {
	child := *s.tenant
	owner := *s.owner
	child.t = t
	owner.t = t
	s.shop.T = t
	s.tenant = &child
	s.prod.tenant = &child
	s.owner = &owner
	return &s
}

func (s *selfService) survive(i incident) {
	t := s.t
	var apiServer *corev1.Pod
	// The controller manager in its Pod exits when etcd is down, and may still be restarting after the previous incident.
	eventually(t, "a ready API server", func(ctx context.Context) (err error) {
		apiServer, err = s.prod.apiServer(ctx)
		return err
	})
	uids := s.shop.UIDs()
	s.shop.Delete()
	deleted := s.shopKeys()
	repair := i.enter(&cell{tenant: s.owner, raisedQuota: raisedQuota})

	refusal := s.tryUndelete()
	backup := s.startBackup()
	if refusal == nil {
		s.mustSucceed(backup)
	} else {
		require.NotEmpty(t, i.refusal, "the undelete must not be refused in this state: %v", refusal)
		assert.Regexp(t, i.refusal, refusal.Error())
		waiting := s.await(backup, func(p progress) bool { return p.reason == backupsv1alpha1.ReasonWaitingForQuorum })
		if !waiting.succeeded {
			assert.Regexp(t, "(?i)ask its owner", waiting.message)
		}
	}
	repair()
	s.owner.awaitHealthy()
	if refusal != nil {
		require.Equal(t, deleted, s.shopKeys(), "the refused undelete has written keys")
		require.NoError(t, s.tryUndelete())
		s.mustSucceed(backup)
	}
	s.shop.AwaitReady()
	s.shop.RequireAllocated()
	require.Equal(t, uids, s.shop.UIDs())
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(apiServer), apiServer), "the API server was stopped")
}

// tryUndelete returns an error with all that the plugin has printed.
func (s *selfService) tryUndelete() error {
	began := time.Now()
	output, err := s.as("undelete", "namespace/shop", "--yes")
	s.t.Logf("the undelete and its dry run took %s:\n%s\nerror: %v", time.Since(began).Round(time.Second), output, err)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, output) // the report has the message of a failed check
	}
	return nil
}

func (s *selfService) startBackup() job {
	name := s.t.Name()[strings.LastIndex(s.t.Name(), "/")+1:]
	s.mustRun("backup", "--name="+name, "--class="+s.namespace, "--kubernetes=prod", s.user)
	return s.backupJob(name)
}

// shopKeys returns the keys in etcd that belong to the shop.
func (s *selfService) shopKeys() (keys []string) {
	prefix := "/" + s.prod.schema() + "/"
	s.owner.etcd("the keys", func(ctx context.Context, c *clientv3.Client) error {
		all, err := c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		for _, kv := range all.Kvs {
			if slices.Contains(strings.Split(string(kv.Key), "/"), "shop") {
				keys = append(keys, string(kv.Key))
			}
		}
		return nil
	})
	return keys
}
