# The controller, with etcd and etcdutl of each supported minor version. Build from the root: podman build -t
# REGISTRY/etcd-controller:0.1.0 .
FROM docker.io/library/golang:1.26 AS build
WORKDIR /src
ENV CGO_ENABLED=0 GOTOOLCHAIN=local
COPY go.mod go.sum ./
RUN go mod download
COPY backupstrategy backupstrategy
COPY controller controller
COPY hack/tools hack/tools
RUN go build -trimpath -ldflags "-s -w" -o /out/etcd-controller ./controller/cmd/etcd-controller
# The controller reads the version from the file name. It is pinned only in the tool's go.mod.
RUN for family in etcd36 etcd35; do \
      version=$(go list -C hack/tools/$family -m -f '{{.Version}}' go.etcd.io/etcd/etcdutl/v3) && \
      go build -C hack/tools/$family -trimpath -ldflags "-s -w" -o "/out/etcdutl-${version#v}" go.etcd.io/etcd/etcdutl/v3 && \
      go build -C hack/tools/$family -trimpath -ldflags "-s -w" -o "/out/etcd-${version#v}" go.etcd.io/etcd/server/v3 || exit 1; \
    done

FROM gcr.io/distroless/static:nonroot
COPY --from=build /out/ /usr/local/bin/
ENTRYPOINT ["/usr/local/bin/etcd-controller"]
