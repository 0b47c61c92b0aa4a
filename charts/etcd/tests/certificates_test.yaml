suite: Certificates
release: {name: etcd, namespace: tenant-a}
tests:
  - it: "C09: the authorities, field by field; running clusters have the same"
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

  - it: "C09: leaves state their rotation too, and their key"
    template: certificates-leaf.yaml
    asserts:
      - hasDocuments: {count: 3}
      - equal: {path: spec.privateKey, value: {rotationPolicy: Always, algorithm: RSA, size: 4096}}
      - equal: {path: spec.isCA, value: false}
      - equal: {path: spec.duration, value: 2160h}
      - equal: {path: spec.renewBefore, value: 720h}

  - it: "C13: server and peer may also be clients, and all of the client plane hangs on one authority"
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

  - it: the client is root and has no names
    template: certificates-leaf.yaml
    documentSelector: {path: metadata.name, value: etcd-client}
    asserts:
      - equal: {path: spec.commonName, value: root}
      - equal: {path: spec.secretName, value: etcd-client-tls}
      - notExists: {path: spec.dnsNames}
      - notExists: {path: spec.ipAddresses}
      - equal: {path: 'metadata.annotations["cozy-etcd.io/datastore"]', value: tenant-a}
  - it: only the client's certificate names the DataStore, and says so where there is none
    template: certificates-leaf.yaml
    set: {dataStore: {enabled: false}}
    asserts:
      - notExists: {path: 'metadata.annotations["cozy-etcd.io/datastore"]'}
        documentSelector: {path: metadata.name, value: etcd-server}
      - equal: {path: 'metadata.annotations["cozy-etcd.io/datastore"]', value: ""}
        documentSelector: {path: metadata.name, value: etcd-client}

  - it: "C12: names, with the platform's domain"
    template: certificates-leaf.yaml
    documentSelector: {path: metadata.name, value: etcd-server}
    set: {_cluster: {cluster-domain: cozy.local}}
    asserts:
      - equal:
          path: spec.dnsNames
          value:
            - etcd
            - etcd-client
            - etcd.tenant-a
            - etcd-client.tenant-a
            - "*.etcd.tenant-a"
            - "*.etcd-headless.tenant-a"
            - etcd.tenant-a.svc
            - etcd-client.tenant-a.svc
            - "*.etcd.tenant-a.svc"
            - "*.etcd-headless.tenant-a.svc"
            - etcd.tenant-a.svc.cozy.local
            - etcd-client.tenant-a.svc.cozy.local
            - "*.etcd.tenant-a.svc.cozy.local"
            - "*.etcd-headless.tenant-a.svc.cozy.local"
            - localhost
      - equal: {path: spec.ipAddresses, value: [127.0.0.1, "::1"]}
  - it: "C12: the tenant's word goes before the platform's"
    template: certificates-leaf.yaml
    documentSelector: {path: metadata.name, value: etcd-peer}
    set: {clusterDomain: k8s.example.org, _cluster: {cluster-domain: cozy.local}}
    asserts:
      - contains: {path: spec.dnsNames, content: "*.etcd.tenant-a.svc.k8s.example.org"}
      - notContains: {path: spec.dnsNames, content: "*.etcd.tenant-a.svc.cozy.local"}

  - it: "C15: algorithm and size are pinned, the signature algorithm is not"
    template: certificates-leaf.yaml
    set: {certificates: {privateKey: {algorithm: ECDSA, size: 384}}}
    asserts:
      - equal: {path: spec.privateKey, value: {rotationPolicy: Always, algorithm: ECDSA, size: 384}}
      - notExists: {path: spec.signatureAlgorithm}
  - it: "C15: authorities and leaves have keys of one kind"
    template: certificates-ca.yaml
    set: {certificates: {privateKey: {algorithm: ECDSA, size: 384}}}
    asserts:
      - equal: {path: spec.privateKey, value: {rotationPolicy: Never, algorithm: ECDSA, size: 384}}
      - notExists: {path: spec.signatureAlgorithm}
  - it: "C15: renewBefore is less than the duration"
    template: checks.yaml
    set: {certificates: {leaf: {duration: 720h, renewBefore: 720h}}}
    asserts:
      - failedTemplate: {errorPattern: 'certificates.leaf.renewBefore: 720h must be at least 5m and less than the duration, 720h'}
  - it: "C15: a leaf does not outlive its authority"
    template: checks.yaml
    set: {certificates: {leaf: {duration: 87600h}}}
    asserts:
      - failedTemplate: {errorPattern: 'certificates.leaf.duration: 87600h is longer than what is left of the authorities'}

  - it: the issuers
    template: issuers.yaml
    asserts:
      - hasDocuments: {count: 3}
      - equal: {path: spec, value: {selfSigned: {}}}
        documentSelector: {path: metadata.name, value: etcd-selfsigning-issuer}
      - equal: {path: spec, value: {ca: {secretName: etcd-ca-tls}}}
        documentSelector: {path: metadata.name, value: etcd-issuer}
      - equal: {path: spec, value: {ca: {secretName: etcd-peer-ca-tls}}}
        documentSelector: {path: metadata.name, value: etcd-peer-issuer}
