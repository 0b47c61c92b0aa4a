# Each go.mod of the repository is in exactly one entry below. Add a new module to the entry that fits it.
#
# Go marks the module of a tool as indirect, and Dependabot skips indirect requirements unless they are allowed.
# The entries for hack/tools therefore allow each tool by name.
version: 2
updates:
  # The product. The modules kube, etcd3611, s3 and helmunittest must use the same versions of the libraries that they share with it.
  # If an update breaks that, TestDemoModulesMatchProductVersions in hack/ prints the command that repairs it.
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    groups:
      kubernetes:
        patterns: ["k8s.io/*", "sigs.k8s.io/*", "helm.sh/*"]
      etcd:
        patterns: ["go.etcd.io/*"]
      other:
        patterns: ["*"]
        exclude-patterns: ["k8s.io/*", "sigs.k8s.io/*", "helm.sh/*", "go.etcd.io/*"]

  # Tools that follow their newest release.
  - package-ecosystem: gomod
    directories:
      - /hack/tools/actionlint
      - /hack/tools/gen
      - /hack/tools/helmunittest
      - /hack/tools/lint
      - /hack/tools/prometheus
      - /hack/tools/s3
      - /hack/tools/vuln
    schedule:
      interval: monthly
    allow:
      - dependency-type: direct
      - {dependency-name: github.com/golangci/golangci-lint/v2, dependency-type: all}
      - {dependency-name: github.com/helm-unittest/helm-unittest, dependency-type: all}
      - {dependency-name: github.com/prometheus/prometheus, dependency-type: all}
      - {dependency-name: github.com/rhysd/actionlint, dependency-type: all}
      - {dependency-name: golang.org/x/vuln, dependency-type: all}
      - {dependency-name: sigs.k8s.io/controller-tools, dependency-type: all}
    groups:
      tools:
        patterns: ["*"]

  # Each of these builds one minor version of etcd for the image, so it gets only patch releases.
  # Some tests name the exact version: search for the previous one, and change it in the same pull request.
  # The default of charts/etcd follows etcd36, because the demo runs it.
  - package-ecosystem: gomod
    directories:
      - /hack/tools/etcd35
      - /hack/tools/etcd36
      - /hack/tools/etcd37
    schedule:
      interval: monthly
    allow:
      - {dependency-name: "go.etcd.io/etcd/*", dependency-type: all}
    ignore:
      - dependency-name: "go.etcd.io/etcd/*"
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
    groups:
      etcd-patches:
        patterns: ["go.etcd.io/etcd/*"]

  # This builds exactly the version of etcd that Cozystack's chart installs and the operator contains, so etcd is never updated here.
  # The limit of zero turns off version updates. It does not apply to security updates of the other libraries.
  - package-ecosystem: gomod
    directory: /hack/tools/etcd3611
    schedule:
      interval: monthly
    open-pull-requests-limit: 0
    ignore:
      - dependency-name: "go.etcd.io/*"

  # The Kubernetes of the tests gets only patch releases. Its minor version changes with the product's k8s.io libraries.
  # Dependabot does not edit replace directives: set them to the same patch release in the pull request.
  - package-ecosystem: gomod
    directory: /hack/tools/kube
    schedule:
      interval: monthly
    allow:
      - dependency-name: k8s.io/kubernetes
    ignore:
      - dependency-name: k8s.io/kubernetes
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
