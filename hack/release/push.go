package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	helmregistry "helm.sh/helm/v3/pkg/registry"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/retry"
)

// push is the command that publishes the image, and then the charts that refer to it. Running it again completes an interrupted push.
func (r *release) push(ctx context.Context) error {
	imageRef, err := r.writable(r.registry.image())
	if err != nil {
		return err
	}
	chartRefs := map[string]name.Tag{}
	for _, chart := range chartNames {
		if chartRefs[chart], err = r.writable(r.registry.chart(chart)); err != nil {
			return err
		}
	}
	image, err := r.buildImage(ctx)
	if err != nil {
		return err
	}
	charts, err := r.packageCharts(image.digest)
	if err != nil {
		return err
	}

	// All checks come before the first write.
	hasImage, err := r.published(ctx, imageRef, image.digest.String())
	if err != nil {
		return err
	}
	hasChart := map[string]bool{}
	for _, chart := range chartNames {
		if hasChart[chart], err = r.published(ctx, chartRefs[chart], "sha256:"+checksum(charts[chart].data)); err != nil {
			return err
		}
	}

	if !hasImage {
		fmt.Fprintln(r.log, "pushing", imageRef)
		if err := remote.WriteIndex(imageRef, image.index, r.remoteOptions(ctx)...); err != nil {
			return fmt.Errorf("pushing %s: %w", imageRef, err)
		}
	}
	for _, chart := range chartNames {
		if !hasChart[chart] {
			fmt.Fprintln(r.log, "pushing", chartRefs[chart])
			if err := r.pushChart(ctx, chartRefs[chart], chart, charts[chart].data); err != nil {
				return fmt.Errorf("pushing %s: %w", chartRefs[chart], err)
			}
		}
	}
	if r.sign {
		if err := r.signPushed(ctx, imageRef, image.digest.String()); err != nil {
			return err
		}
		for _, chart := range chartNames {
			if err := r.signPushed(ctx, chartRefs[chart], "sha256:"+checksum(charts[chart].data)); err != nil {
				return err
			}
		}
	}
	r.printInstallCommands(image.digest)
	return nil
}

func (r *release) remoteOptions(ctx context.Context) []remote.Option {
	return []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain), remote.WithTransport(r.registry)}
}

// writable returns the release's tag in a repository, after checking that the registry accepts an upload there.
func (r *release) writable(repository string) (name.Tag, error) {
	ref, err := r.registry.reference(repository, r.tag())
	if err != nil {
		return ref, err
	}
	err = remote.CheckPushPermission(ref, authn.DefaultKeychain, r.registry)
	switch status := statusOf(err); {
	case err == nil:
		return ref, nil
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return ref, fmt.Errorf("no permission to push to %s: log in with docker login %s, or podman login: %w", repository, r.registry.host, err)
	}
	return ref, fmt.Errorf("cannot push to %s: check REGISTRY, in which http:// or https:// selects the protocol: %w", repository, err)
}

func statusOf(err error) int {
	if response, ok := errors.AsType[*transport.Error](err); ok {
		return response.StatusCode
	}
	return 0
}

// published reports whether the tag already has this content: the digest of an image, or of a chart's archive. Other content is an error,
// because clusters that installed the version would differ from those that install it later.
func (r *release) published(ctx context.Context, ref name.Tag, digest string) (bool, error) {
	if r.overwrite {
		return false, nil
	}
	existing, err := remote.Get(ref, r.remoteOptions(ctx)...)
	if statusOf(err) == http.StatusNotFound {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("cannot check whether %s exists; OVERWRITE=1 pushes without this check: %w", ref, err)
	}
	same, err := hasContent(existing, digest)
	if err != nil {
		return false, fmt.Errorf("reading %s: %w", ref, err)
	}
	if same {
		fmt.Fprintln(r.log, ref, "is up to date")
		return true, nil
	}
	return false, fmt.Errorf("%s exists with other content; nothing was pushed: use a new version, or replace it with OVERWRITE=1", ref)
}

// hasContent reports whether a manifest has a digest itself, as an image does, or in its only layer, as a chart does.
func hasContent(existing *remote.Descriptor, digest string) (bool, error) {
	if existing.Digest.String() == digest {
		return true, nil
	}
	manifest, err := v1.ParseManifest(bytes.NewReader(existing.Manifest))
	if err != nil {
		return false, err
	}
	return len(manifest.Layers) == 1 && manifest.Layers[0].Digest.String() == digest, nil
}

// pushChart gives Helm the credentials that the image uses, so that one login is enough.
func (r *release) pushChart(ctx context.Context, ref name.Tag, chart string, archive []byte) error {
	authenticator, err := authn.Resolve(ctx, authn.DefaultKeychain, ref.Context())
	if err != nil {
		return err
	}
	login, err := authn.Authorization(ctx, authenticator)
	if err != nil {
		return err
	}
	credential := auth.Credential{
		Username: login.Username, Password: login.Password, RefreshToken: login.IdentityToken, AccessToken: login.RegistryToken,
	}
	options := []helmregistry.ClientOption{helmregistry.ClientOptAuthorizer(auth.Client{
		Client: retry.DefaultClient, Cache: auth.NewCache(), Credential: auth.StaticCredential(r.registry.host, credential),
	})}
	if r.registry.plainHTTP {
		options = append(options, helmregistry.ClientOptPlainHTTP())
	}
	client, err := helmregistry.NewClient(options...)
	if err != nil {
		return err
	}
	_, err = client.Push(archive, r.registry.chart(chart)+":"+r.version, helmregistry.PushOptCreationTime(r.created.Format(time.RFC3339)))
	return err
}

func (r *release) printInstallCommands(digest v1.Hash) {
	source := func(chart string) string {
		text := "oci://" + r.registry.chart(chart)
		if strings.Contains(text, "[") { // an IPv6 address is a pattern to the shell
			text = "'" + text + "'"
		}
		if r.registry.plainHTTP {
			text += " --plain-http"
		}
		return text + " --version " + r.version
	}
	fmt.Fprintf(r.out, `Image: %s@%s

Install the controller, once per cluster:
  helm install etcd-controller %s -n cozy-etcd-system --create-namespace
Create a tenant's etcd:
  helm install etcd %s -n tenant-a --create-namespace
Or both in one release, for a trial:
  helm install etcd %s -n tenant-a --create-namespace
`, r.imageName(), digest, source(controllerName), source(tenantChart), source(quickStartChart))
}
