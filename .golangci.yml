version: "2"
run:
  timeout: 15m
linters:
  default: standard
  enable:
    - bodyclose
    - contextcheck
    - copyloopvar
    - depguard
    - durationcheck
    - errorlint
    - forbidigo
    - funlen
    - gocognit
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
    funlen: {lines: 70, statements: 50, ignore-comments: true}
    gocognit: {min-complexity: 20}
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
      # Paths and commands of the test environment come from this repository; etcd's and bbolt's formats are read with their own widths.
      excludes: [G304, G204, G301, G306, G115, G602]
    staticcheck:
      # A message may begin with the name of a kind, and a selector may say which embedded part it means.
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
        # Decisions know facts and what follows from them, and no client; of the record they know its types.
        facts:
          list-mode: strict
          files: ["**/controller/internal/runtime/seen/**", "**/controller/internal/controllers/restorejob/state/**", "!$test"]
          allow: [$gostd, k8s.io/apimachinery/pkg/runtime$, k8s.io/apimachinery/pkg/api/resource, k8s.io/apimachinery/pkg/util/validation, github.com/cozy-etcd/cozy-etcd/controller/api, github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/plural, github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum, github.com/cozy-etcd/cozy-etcd/controller/internal/restore/record, github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/seen]
        decide:
          list-mode: strict
          files: ["**/controller/internal/*/decide.go", "**/controller/internal/*/seen.go", "**/controller/internal/*/rows*.go", "**/controller/internal/*/outcomes.go"]
          allow: [$gostd, github.com/cozy-etcd/cozy-etcd/controller/api, github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine, github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/plural, github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum]
        # Imports point down: state, world, step, the phases, the reconciler; and no room knows an operation.
        world:
          files: ["**/controller/internal/controllers/restorejob/world/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step, desc: reading comes before deciding}
        phases:
          files: ["**/controller/internal/controllers/restorejob/step/**", "**/controller/internal/controllers/restorejob/prepare/**", "**/controller/internal/controllers/restorejob/replace/**", "**/controller/internal/controllers/restorejob/finish/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/prepare, desc: a phase knows no other}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace, desc: a phase knows no other}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/finish, desc: a phase knows no other}
        adapters:
          files: ["**/controller/**", "**/backupstrategy/**", "!**/controller/internal/etcd/**", "!**/backupstrategy/store/s3/**", "!$test"]
          deny:
            - {pkg: go.etcd.io/etcd/client, desc: only controller/internal/etcd talks to etcd}
            - {pkg: github.com/aws, desc: only backupstrategy/store/s3 talks to S3}
        rooms:
          files: ["**/controller/internal/**", "!**/controller/internal/controllers/restorejob/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob, desc: only the program knows an operation}
        reconcilers:
          files: ["**/controller/internal/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupjob, desc: only the program knows an operation}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/plan, desc: only the program knows an operation}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backup$, desc: only the program knows an operation}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/strategy, desc: only the program knows an operation}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest$, desc: only the program knows an operation}
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/changes, desc: only the program knows an operation}
        strategy:
          files: ["**/backupstrategy/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/controller/internal, desc: backupstrategy works without the controller}
        product:
          files: ["**/controller/**", "**/backupstrategy/**", "!$test"]
          deny:
            - {pkg: github.com/cozy-etcd/cozy-etcd/tests, desc: the product does not know its tests}
  exclusions:
    generated: strict
    rules:
      - {path: '(_test\.go|^tests/|^hack/)', linters: [funlen, gocognit, gosec, forbidigo, noctx, contextcheck, unparam]}
      - {path: 'tests/', linters: [revive], text: 'exported'}
formatters:
  enable: [gofmt, goimports]
  settings:
    goimports: {local-prefixes: [github.com/cozy-etcd/cozy-etcd]}
