suite: Certificates
release: {name: etcd, namespace: tenant-a}
tests:
  - it: renders the CAs with the same fields as in existing clusters
    template: certificates-ca.yaml
    asserts:
      - hasDocuments: {count: 2}
      - equal:
          path: spec
          value:
            commonName: etcd-ca
            secretName: etcd-ca-tls
            isCA: true
            subject: {organizations: [tenant-a], organizationalUnits: [etcd]}
            duration: 87600h
            usages: [signing, key encipherment, cert sign]
            privateKey: {rotationPolicy: Never, algorithm: RSA, size: 4096}
            issuerRef: {name: etcd-selfsigning-issuer, kind: Issuer, group: cert-manager.io}
        documentSelector: {path: metadata.name, value: etcd-ca}
      - equal:
          path: spec
          value:
            commonName: etcd-peer-ca
            secretName: etcd-peer-ca-tls
            isCA: true
            subject: {organizations: [tenant-a], organizationalUnits: [etcd]}
            duration: 87600h
            usages: [signing, key encipherment, cert sign]
            privateKey: {rotationPolicy: Never, algorithm: RSA, size: 4096}
            issuerRef: {name: etcd-selfsigning-issuer, kind: Issuer, group: cert-manager.io}
        documentSelector: {path: metadata.name, value: etcd-peer-ca}

  - it: sets the rotation policy and key of leaf certificates
    template: certificates-leaf.yaml
    asserts:
      - hasDocuments: {count: 3}
      - equal: {path: spec.privateKey, value: {rotationPolicy: Always, algorithm: RSA, size: 4096}}
      - equal: {path: spec.isCA, value: false}
      - equal: {path: spec.duration, value: 2160h}
      - equal: {path: spec.renewBefore, value: 720h}

  - it: lets server and peer certificates act as clients, and signs server and client certificates with one CA
    template: certificates-leaf.yaml
    asserts:
      - equal: {path: spec.usages, value: [signing, key encipherment, server auth, client auth]}
        documentSelector: {path: metadata.name, value: etcd-server}
      - equal: {path: spec.usages, value: [signing, key encipherment, server auth, client auth]}
        documentSelector: {path: metadata.name, value: etcd-peer}
      - equal: {path: spec.usages, value: [signing, key encipherment, client auth]}
        documentSelector: {path: metadata.name, value: etcd-client}
      - equal: {path: spec.issuerRef, value: {name: etcd-issuer, kind: Issuer, group: cert-manager.io}}
        documentSelector: {path: metadata.name, value: etcd-server}
      - equal: {path: spec.issuerRef, value: {name: etcd-issuer, kind: Issuer, group: cert-manager.io}}
        documentSelector: {path: metadata.name, value: etcd-client}
      - equal: {path: spec.issuerRef, value: {name: etcd-peer-issuer, kind: Issuer, group: cert-manager.io}}
        documentSelector: {path: metadata.name, value: etcd-peer}

  - it: issues the client certificate to root, without SANs
    template: certificates-leaf.yaml
    documentSelector: {path: metadata.name, value: etcd-client}
    asserts:
      - equal: {path: spec.commonName, value: root}
      - equal: {path: spec.secretName, value: etcd-client-tls}
      - notExists: {path: spec.dnsNames}
      - notExists: {path: spec.ipAddresses}
      - equal: {path: 'metadata.annotations["cozy-etcd.io/datastore"]', value: tenant-a}
  - it: annotates only the client certificate with the DataStore name, which is empty without a DataStore
    template: certificates-leaf.yaml
    set: {dataStore: {enabled: false}}
    asserts:
      - notExists: {path: 'metadata.annotations["cozy-etcd.io/datastore"]'}
        documentSelector: {path: metadata.name, value: etcd-server}
      - equal: {path: 'metadata.annotations["cozy-etcd.io/datastore"]', value: ""}
        documentSelector: {path: metadata.name, value: etcd-client}

  - it: uses the platform's cluster domain in DNS names
    template: certificates-leaf.yaml
    documentSelector: {path: metadata.name, value: etcd-server}
    set: {_cluster: {cluster-domain: cozy.local}}
    asserts:
      - equal:
          path: spec.dnsNames
          value:
            - etcd
            - etcd-client
            - etcd-voters
            - etcd.tenant-a
            - etcd-client.tenant-a
            - etcd-voters.tenant-a
            - "*.etcd.tenant-a"
            - "*.etcd-headless.tenant-a"
            - etcd.tenant-a.svc
            - etcd-client.tenant-a.svc
            - etcd-voters.tenant-a.svc
            - "*.etcd.tenant-a.svc"
            - "*.etcd-headless.tenant-a.svc"
            - etcd.tenant-a.svc.cozy.local
            - etcd-client.tenant-a.svc.cozy.local
            - etcd-voters.tenant-a.svc.cozy.local
            - "*.etcd.tenant-a.svc.cozy.local"
            - "*.etcd-headless.tenant-a.svc.cozy.local"
            - localhost
      - equal: {path: spec.ipAddresses, value: [127.0.0.1, "::1"]}
  - it: prefers clusterDomain to the platform's domain
    template: certificates-leaf.yaml
    documentSelector: {path: metadata.name, value: etcd-peer}
    set: {clusterDomain: k8s.example.org, _cluster: {cluster-domain: cozy.local}}
    asserts:
      - contains: {path: spec.dnsNames, content: "*.etcd.tenant-a.svc.k8s.example.org"}
      - notContains: {path: spec.dnsNames, content: "*.etcd.tenant-a.svc.cozy.local"}

  - it: pins the key algorithm and size, but not the signature algorithm
    template: certificates-leaf.yaml
    set: {certificates: {privateKey: {algorithm: ECDSA, size: 384}}}
    asserts:
      - equal: {path: spec.privateKey, value: {rotationPolicy: Always, algorithm: ECDSA, size: 384}}
      - notExists: {path: spec.signatureAlgorithm}
  - it: uses the same key type for CAs and leaf certificates
    template: certificates-ca.yaml
    set: {certificates: {privateKey: {algorithm: ECDSA, size: 384}}}
    asserts:
      - equal: {path: spec.privateKey, value: {rotationPolicy: Never, algorithm: ECDSA, size: 384}}
      - notExists: {path: spec.signatureAlgorithm}
  - it: rejects a renewBefore that is not less than the duration
    template: checks.yaml
    set: {certificates: {leaf: {duration: 720h, renewBefore: 720h}}}
    asserts:
      - failedTemplate: {errorPattern: 'certificates.leaf.renewBefore: 720h must be at least 5m and less than the duration, 720h'}
  - it: rejects a leaf certificate that outlives its CA
    template: checks.yaml
    set: {certificates: {leaf: {duration: 87600h}}}
    asserts:
      - failedTemplate: {errorPattern: 'certificates.leaf.duration: 87600h is longer than the remaining lifetime of the CAs'}

  - it: renders the issuers
    template: issuers.yaml
    asserts:
      - hasDocuments: {count: 3}
      - equal: {path: spec, value: {selfSigned: {}}}
        documentSelector: {path: metadata.name, value: etcd-selfsigning-issuer}
      - equal: {path: spec, value: {ca: {secretName: etcd-ca-tls}}}
        documentSelector: {path: metadata.name, value: etcd-issuer}
      - equal: {path: spec, value: {ca: {secretName: etcd-peer-ca-tls}}}
        documentSelector: {path: metadata.name, value: etcd-peer-issuer}
