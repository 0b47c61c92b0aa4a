version: "2"
linters:
  default: standard
  # `make lint` runs go vet itself.
  disable:
    - govet
  enable:
    - bodyclose
    - contextcheck
    - copyloopvar
    - depguard
    - durationcheck
    - errorlint
    - forbidigo
    - gosec
    - misspell
    - nilerr
    - noctx
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    - wastedassign
  settings:
    revive:
      rules:
        - {name: exported}
        - {name: context-as-argument}
        - {name: error-return}
        - {name: error-strings}
        - {name: var-naming, arguments: [[], [], [{skip-package-name-checks: true}]]}
        - {name: unused-parameter}
        - {name: indent-error-flow}
    forbidigo:
      forbid:
        - {pattern: '^time\.Sleep$', msg: wait for a watch or requeue instead}
        - {pattern: '^fmt\.Print(|f|ln)$', msg: log or return instead}
    gosec:
      # Paths and commands in the test environment come from this repository. etcd's and bbolt's formats have fixed integer widths.
      excludes: [G304, G204, G301, G306, G115, G602]
    staticcheck:
      # A message may start with the name of a kind, and a selector may name an embedded field.
      checks: [all, -ST1000, -ST1003, -ST1005, -ST1016, -ST1020, -ST1021, -ST1022, -QF1008]
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln]
    depguard:
      rules:
        api:
          list-mode: strict
          files: ["**/controller/api/**", "!$test"]
          allow: [$gostd, k8s.io/apimachinery, k8s.io/api, k8s.io/apiextensions-apiserver, k8s.io/client-go/kubernetes/scheme, sigs.k8s.io/controller-runtime/pkg/scheme, github.com/cozy-etcd/cozy-etcd/controller/api]
        leaves:
          list-mode: strict
          files: ["**/controller/internal/etcd/quorum/**", "**/controller/fault/**", "!$test"]
          allow: [$gostd]
        # Each group imports only the groups below it: cli, controllers, assessment, restore, backup, platform, etcd, domain, runtime.
        layer-cli:
          files: ["**/controller/internal/cli/**", "**/controller/cmd/kubectl-cozy_etcd/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: only cmd/etcd-controller imports controllers}
        below-cli:
          files: ["**/controller/**", "!**/controller/internal/cli/**", "!**/controller/cmd/kubectl-cozy_etcd/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/cli, desc: only cmd/kubectl-cozy_etcd imports cli}
        layer-controllers:
          files:
            - "**/controller/internal/controllers/**"
            - "!**/controllers/restorejob/**"
            - "!**/controllers/opsrequest/**"
            - "!$test"
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: only cmd/etcd-controller imports controllers}
        layer-restorejob:
          list-mode: lax
          files: ["**/controller/internal/controllers/restorejob/**", "!$test"]
          allow: [github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: only cmd/etcd-controller imports controllers}
        restore-methods:
          files: ["**/controllers/restorejob/replace/**", "**/controllers/restorejob/live/**"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace, desc: what both methods need is in steps}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live, desc: what both methods need is in steps}
        layer-opsrequest:
          list-mode: lax
          files: ["**/controller/internal/controllers/opsrequest/**", "!$test"]
          allow: [github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: only cmd/etcd-controller imports controllers}
        layer-assessment:
          files: ["**/controller/internal/assessment/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: a higher layer}
        layer-restore:
          files: ["**/controller/internal/restore/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/assessment, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: a higher layer}
        layer-backup:
          files: ["**/controller/internal/backup/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/restore, desc: a higher layer}
        layer-platform:
          files: ["**/controller/internal/platform/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/restore, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/backup, desc: a higher layer}
        layer-etcd:
          files: ["**/controller/internal/etcd/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/restore, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/backup, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/platform, desc: a higher layer}
        layer-domain:
          files: ["**/controller/internal/domain/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/restore, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/backup, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/platform, desc: a higher layer}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/etcd, desc: a higher layer}
        # The framework knows nothing about etcd, backups or our API.
        layer-runtime:
          list-mode: lax
          files: ["**/controller/internal/runtime/**", "!$test"]
          allow: [github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/, github.com/cozy-etcd/cozy-etcd/controller/fault]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd, desc: runtime imports only runtime and fault}
        adapters:
          files: ["**/controller/**", "**/backupstrategy/**", "!**/controller/internal/etcd/*.go", "!**/backupstrategy/store/s3/**", "!$test"]
          deny:
            - {pkg: go.etcd.io/etcd/client/v3, desc: only controller/internal/etcd talks to etcd}
            - {pkg: github.com/aws, desc: only backupstrategy/store/s3 talks to S3}
        # Observed state is plain data, so that rules can be tested without a cluster.
        observed:
          files: ["**/controller/internal/domain/observed/**", "**/controller/internal/controllers/restorejob/state/**", "!$test"]
          deny:
            - {pkg: sigs.k8s.io/controller-runtime, desc: observed state has no clients}
            - {pkg: k8s.io/client-go, desc: observed state has no clients}
        strategy:
          files: ["**/backupstrategy/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal, desc: backupstrategy works without the controller}
        product:
          files: ["**/controller/**", "**/backupstrategy/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/tests, desc: product code must not import tests}
  exclusions:
    generated: strict
    rules:
      - {path: '(_test\.go|^tests/|^hack/)', linters: [gosec, forbidigo, noctx, contextcheck, unparam]}
      - {path: 'tests/', linters: [revive], text: 'exported'}
formatters:
  enable: [gofmt, goimports]
  settings:
    goimports: {local-prefixes: [github.com/cozy-etcd/cozy-etcd]}
