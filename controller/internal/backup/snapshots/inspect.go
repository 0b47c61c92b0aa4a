package snapshots

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// statusTimeout is short, because the status of etcd is optional metadata and must not delay a backup.
const statusTimeout = 3 * time.Second

// clientPort is the port on which members serve clients.
const clientPort = 2379

// Facts returns the metadata of a cluster for its Backup. If no member responds, the version and the revision are
// absent, and a restore treats them as unknown. Facts fails if the operator's snapshot Job would reject the members'
// certificate.
func (m Manager) Facts(ctx context.Context, object *unstructured.Unstructured) (backupstrategy.Facts, error) {
	facts, _, err := m.Inspect(ctx, object)
	return facts, err
}

// Inspect returns the Facts, and the status of the member that reported them. The status is empty if no member
// answered. The server certificate may lack the host name that the operator's snapshot Job uses. Inspect may then add
// the name to the Certificate, and return a waiting error.
func (m Manager) Inspect(
	ctx context.Context, object *unstructured.Unstructured,
) (backupstrategy.Facts, etcd.Status, error) {
	cluster, err := etcdv1alpha2.ClusterOf(object)
	if err != nil {
		return backupstrategy.Facts{}, etcd.Status{}, err
	}
	spec, _, err := unstructured.NestedMap(object.Object, "spec")
	if err != nil {
		return backupstrategy.Facts{}, etcd.Status{}, fmt.Errorf("EtcdCluster %q: %w", cluster.Name, err)
	}
	encodedSpec, err := backupstrategy.ClusterSpec(spec)
	if err != nil {
		return backupstrategy.Facts{}, etcd.Status{}, err
	}
	controlPlanes := m.findControlPlanes(ctx, cluster.Namespace, cluster.Name)
	facts := backupstrategy.Facts{
		ClusterSpec:   encodedSpec,
		ClusterUID:    string(cluster.UID),
		ClusterID:     cluster.Status.ClusterID,
		Lineage:       lineage.OfCluster(object),
		ControlPlanes: controlPlanes.entries.Encode(),
	}

	// err is handled further down. LoadClientTLS may have failed only on the client certificate, and access can then
	// still verify the server certificate.
	access, err := etcd.LoadClientTLS(ctx, m.Reader, cluster)
	if rejection := access.VerifyServer(snapshotHost(cluster)); rejection != nil && !m.OwnTransfer {
		return facts, etcd.Status{}, m.fixCertificate(ctx, cluster, access, rejection)
	}
	var status etcd.Status
	if err == nil {
		status, err = m.statusOfReadyMember(ctx, cluster, access.TLS)
	}
	if fault.ClassOf(err) == fault.Waiting {
		// A member still serves its previous certificate.
		return facts, etcd.Status{}, err
	}
	if err != nil {
		log.FromContext(ctx).Info("the Backup will not record etcd's version and revision",
			"cluster", cluster.Name, "cause", err.Error())
		return facts, etcd.Status{}, nil
	}

	facts.ControlPlanes = m.judge(ctx, object, cluster, controlPlanes).Encode()
	facts.Version = status.Version
	facts.Revision = strconv.FormatInt(status.Revision, 10)
	// The operator may write the ID with leading zeros. Keep its format if the value is the same.
	if !isHexOf(facts.ClusterID, status.ClusterID) {
		facts.ClusterID = strconv.FormatUint(status.ClusterID, 16)
	}
	return facts, status, nil
}

// Revision returns a cluster's revision by a linearizable read, through the first member that serves one.
func (m Manager) Revision(ctx context.Context, cluster *unstructured.Unstructured) (int64, error) {
	_, revision, err := m.currentMember(ctx, cluster)
	return revision, err
}

// currentMember returns the first member that serves a linearizable read, and the revision of that read.
func (m Manager) currentMember(ctx context.Context, cluster *unstructured.Unstructured) (etcd.Target, int64, error) {
	connector := &members.Connector{Reader: m.Reader, TLS: members.FromSecrets(m.Reader)}
	hosts, err := connector.MemberHosts(ctx, cluster)
	if err != nil {
		return etcd.Target{}, 0, err
	}
	var revision int64
	read := func(ctx context.Context, member etcd.Reader) (err error) {
		revision, err = member.Revision(ctx)
		return err
	}
	lastErr := errors.New("the cluster has no members")
	for _, host := range hosts {
		target, err := connector.AdminTarget(ctx, cluster, host)
		if err != nil {
			return etcd.Target{}, 0, err
		}
		if lastErr = members.Call(ctx, m.Etcd.Dial, target, read); lastErr == nil {
			return target, revision, nil
		}
	}
	return etcd.Target{}, 0, lastErr
}

// isHexOf reports whether a text is an ID in hexadecimal.
func isHexOf(text string, id uint64) bool {
	parsed, err := strconv.ParseUint(text, 16, 64)
	return err == nil && parsed == id
}

// statusOfReadyMember returns the status of one ready member.
//
// It queries all ready members, because a snapshot Job may reach any of them. It returns a waiting error while one of
// them still serves a certificate without the snapshot host: a changed Secret takes a minute or two to reach a Pod.
func (m Manager) statusOfReadyMember(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, config *tls.Config,
) (etcd.Status, error) {
	ready, err := m.readyMembers(ctx, cluster)
	if err != nil {
		return etcd.Status{}, err
	}
	answers := make([]memberAnswer, len(ready))
	var group sync.WaitGroup
	for i, member := range ready {
		group.Go(func() {
			answers[i] = m.checkMember(ctx, member.Host(), config, snapshotHost(cluster))
		})
	}
	group.Wait()

	for i, answer := range answers {
		if answer.certificateErr != nil && !m.OwnTransfer {
			return etcd.Status{}, awaitCertificate(
				"the operator's snapshot Job would reject member %s, which still serves its previous certificate: "+
					"%w; the new one takes a minute or two to reach it",
				ready[i].Name, answer.certificateErr)
		}
	}

	var errs []error
	for _, answer := range answers {
		if answer.err == nil {
			return answer.status, nil
		}
		errs = append(errs, answer.err)
	}
	errs = append(errs, errors.New("no ready member responds"))
	return etcd.Status{}, errors.Join(errs...)
}

// readyMembers returns the EtcdMembers that a cluster controls and that are Ready.
func (m Manager) readyMembers(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster,
) ([]*etcdv1alpha2.EtcdMember, error) {
	owned, err := members.Of(ctx, m.Client, cluster)
	if err != nil {
		return nil, err
	}
	var ready []*etcdv1alpha2.EtcdMember
	for i := range owned {
		member := &owned[i]
		if members.Reported(member).ReportedReady() {
			ready = append(ready, member)
		}
	}
	return ready, nil
}

// memberAnswer is the result of querying one member.
type memberAnswer struct {
	// err says why the member did not answer. If it is set, the other fields mean nothing.
	err    error
	status etcd.Status
	// certificateErr says why the operator's snapshot Job would reject the certificate that the member serves.
	certificateErr error
}

// checkMember reads the status of the member at host. It also checks that the member's certificate is valid for
// jobHost, the name by which the operator's snapshot Job connects.
func (m Manager) checkMember(ctx context.Context, host string, config *tls.Config, jobHost string) memberAnswer {
	var certificateErr error
	if config != nil {
		config = config.Clone()
		// The result is only recorded, so that the connection succeeds either way.
		config.VerifyConnection = func(connection tls.ConnectionState) error {
			certificateErr = connection.PeerCertificates[0].VerifyHostname(jobHost)
			return nil
		}
	}
	status, err := m.memberStatus(ctx, host, config)
	if err != nil {
		return memberAnswer{err: err}
	}
	return memberAnswer{status: status, certificateErr: certificateErr}
}

// memberStatus reads the status of one member.
func (m Manager) memberStatus(ctx context.Context, host string, config *tls.Config) (etcd.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reader, err := m.Etcd.Dial(etcd.Target{Host: host, Port: clientPort, TLS: config})
	if err != nil {
		return etcd.Status{}, err
	}
	defer func() { _ = reader.Close() }()
	return reader.Status(ctx)
}
