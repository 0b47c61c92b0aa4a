# The controller, with etcd and etcdutl of each supported minor version, for pipelines that need a Containerfile. Releases use make image.
# Build from the root: podman build --build-arg VERSION="$(hack/version.sh)" -t REGISTRY/etcd-controller:0.1.0 .
FROM docker.io/library/golang:1.26.10 AS build
WORKDIR /src
ENV CGO_ENABLED=0 GOTOOLCHAIN=local
COPY go.mod go.sum ./
RUN go mod download
COPY backupstrategy backupstrategy
COPY controller controller
COPY hack/tools hack/tools
# The controller reads the version from the file name. It is pinned only in the tool's go.mod.
RUN for family in etcd37 etcd36 etcd35; do \
      version=$(go list -C hack/tools/$family -m -f '{{.Version}}' go.etcd.io/etcd/etcdutl/v3) && \
      go build -C hack/tools/$family -trimpath -ldflags "-s -w" -o "/out/etcdutl-${version#v}" go.etcd.io/etcd/etcdutl/v3 && \
      go build -C hack/tools/$family -trimpath -ldflags "-s -w" -o "/out/etcd-${version#v}" go.etcd.io/etcd/server/v3 || exit 1; \
    done
ARG VERSION
RUN go build -trimpath -ldflags "-s -w -X github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version.stamped=$VERSION" \
      -o /out/etcd-controller ./controller/cmd/etcd-controller

FROM gcr.io/distroless/static:nonroot
COPY --from=build /out/ /usr/local/bin/
ENTRYPOINT ["/usr/local/bin/etcd-controller"]
