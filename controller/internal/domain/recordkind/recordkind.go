// Package recordkind has the label that tells the ConfigMaps of different controllers apart.
package recordkind

// Label says what a ConfigMap in the controller's namespace records, such as the checkpoint of a restore.
const Label = "cozy-etcd.io/record"
