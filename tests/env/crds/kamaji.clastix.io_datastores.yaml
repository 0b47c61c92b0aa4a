---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: datastores.kamaji.clastix.io
spec:
  group: kamaji.clastix.io
  names:
    kind: DataStore
    listKind: DataStoreList
    plural: datastores
    singular: datastore
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.driver
      name: Driver
      type: string
    - jsonPath: .status.ready
      name: Ready
      type: boolean
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            properties:
              basicAuth:
                properties:
                  password:
                    properties:
                      content:
                        format: byte
                        type: string
                      secretReference:
                        properties:
                          keyPath:
                            minLength: 1
                            type: string
                          name:
                            type: string
                          namespace:
                            type: string
                        required:
                        - keyPath
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                  username:
                    properties:
                      content:
                        format: byte
                        type: string
                      secretReference:
                        properties:
                          keyPath:
                            minLength: 1
                            type: string
                          name:
                            type: string
                          namespace:
                            type: string
                        required:
                        - keyPath
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                required:
                - password
                - username
                type: object
              driver:
                enum:
                - etcd
                - MySQL
                - PostgreSQL
                - NATS
                type: string
                x-kubernetes-validations:
                - message: driver cannot be changed
                  rule: self == oldSelf
              endpoints:
                items:
                  maxLength: 256
                  type: string
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-validations:
                - message: put an IPv6 address in brackets
                  rule: '!self.exists(host, !host.startsWith(''['') && host.indexOf('':'')
                    != host.lastIndexOf('':''))'
              tlsConfig:
                properties:
                  certificateAuthority:
                    properties:
                      certificate:
                        properties:
                          content:
                            format: byte
                            type: string
                          secretReference:
                            properties:
                              keyPath:
                                minLength: 1
                                type: string
                              name:
                                type: string
                              namespace:
                                type: string
                            required:
                            - keyPath
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                      privateKey:
                        properties:
                          content:
                            format: byte
                            type: string
                          secretReference:
                            properties:
                              keyPath:
                                minLength: 1
                                type: string
                              name:
                                type: string
                              namespace:
                                type: string
                            required:
                            - keyPath
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                    required:
                    - certificate
                    type: object
                  clientCertificate:
                    properties:
                      certificate:
                        properties:
                          content:
                            format: byte
                            type: string
                          secretReference:
                            properties:
                              keyPath:
                                minLength: 1
                                type: string
                              name:
                                type: string
                              namespace:
                                type: string
                            required:
                            - keyPath
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                      privateKey:
                        properties:
                          content:
                            format: byte
                            type: string
                          secretReference:
                            properties:
                              keyPath:
                                minLength: 1
                                type: string
                              name:
                                type: string
                              namespace:
                                type: string
                            required:
                            - keyPath
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                    required:
                    - certificate
                    - privateKey
                    type: object
                required:
                - certificateAuthority
                type: object
            required:
            - driver
            - endpoints
            type: object
            x-kubernetes-validations:
            - message: 'driver etcd needs tlsConfig.certificateAuthority.privateKey
                with a secretReference or content: tenants'' certificates are signed
                with it'
              rule: self.driver != 'etcd' || (has(self.tlsConfig) && has(self.tlsConfig.certificateAuthority.privateKey)
                && (has(self.tlsConfig.certificateAuthority.privateKey.secretReference)
                || has(self.tlsConfig.certificateAuthority.privateKey.content)))
            - message: driver etcd needs tlsConfig.clientCertificate.certificate with
                a secretReference or content
              rule: self.driver != 'etcd' || (has(self.tlsConfig) && has(self.tlsConfig.clientCertificate)
                && (has(self.tlsConfig.clientCertificate.certificate.secretReference)
                || has(self.tlsConfig.clientCertificate.certificate.content)))
            - message: driver etcd needs tlsConfig.clientCertificate.privateKey with
                a secretReference or content
              rule: self.driver != 'etcd' || (has(self.tlsConfig) && has(self.tlsConfig.clientCertificate)
                && (has(self.tlsConfig.clientCertificate.privateKey.secretReference)
                || has(self.tlsConfig.clientCertificate.privateKey.content)))
            - message: a driver other than etcd needs tlsConfig or basicAuth
              rule: self.driver == 'etcd' || has(self.tlsConfig) || has(self.basicAuth)
            - message: tlsConfig.clientCertificate.certificate needs a secretReference
                or content
              rule: self.driver == 'etcd' || !has(self.tlsConfig) || !has(self.tlsConfig.clientCertificate)
                || has(self.tlsConfig.clientCertificate.certificate.secretReference)
                || has(self.tlsConfig.clientCertificate.certificate.content)
            - message: basicAuth.username needs a secretReference or content
              rule: self.driver == 'etcd' || !has(self.basicAuth) || has(self.basicAuth.username.secretReference)
                || has(self.basicAuth.username.content)
            - message: basicAuth.password needs a secretReference or content
              rule: self.driver == 'etcd' || !has(self.basicAuth) || has(self.basicAuth.password.secretReference)
                || has(self.basicAuth.password.content)
          status:
            properties:
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
              observedGeneration:
                format: int64
                type: integer
              ready:
                type: boolean
              usedBy:
                items:
                  type: string
                type: array
            required:
            - ready
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
