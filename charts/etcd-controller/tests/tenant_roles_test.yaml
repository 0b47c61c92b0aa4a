suite: The roles of tenants
templates: [templates/tenant-roles.yaml]
tests:
  - it: aggregates them, also with the values of an earlier release
    set: {tenantRoles: null}
    asserts:
      - {documentIndex: 0, equal: {path: 'metadata.labels["rbac.cozystack.io/aggregate-to-tenant-view"]', value: "true"}}
      - {documentIndex: 1, equal: {path: 'metadata.labels["rbac.cozystack.io/aggregate-to-tenant-admin"]', value: "true"}}
  - it: lets an administrator write only jobs and Plans
    documentIndex: 1
    asserts:
      - lengthEqual: {path: rules, count: 1}
      - equal: {path: "rules[0].resources", value: [backupjobs, plans, restorejobs]}
  - it: can be disabled
    set: {tenantRoles: {enabled: "no"}}
    asserts:
      - hasDocuments: {count: 0}
