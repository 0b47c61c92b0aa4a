package contract

import "slices"

// addStateOfV056 adds what v0.5.6 writes and the recordings of v0.5.4 lack. It is one state of the EtcdCluster in the
// two scenarios that grow to three members: while the last member is an unready learner, readyMembers is already 2. That
// state begins when the member is created, and no order across objects is derived from it beyond that.
func addStateOfV056(transcript string, recorded map[string]*timeline) {
	lastMember := map[string]string{
		"01-bootstrap-3":                 "EtcdMember/m3",
		"07-delete-and-restore-prepared": "EtcdMember/m4",
	}[transcript]
	if lastMember == "" {
		return
	}
	const discovered = "Progressing=True/WaitingForSeed Available=True/ClusterDiscovered"
	cluster := recorded["EtcdCluster/etcd"]
	next := slices.Index(cluster.states, discovered) + 1
	cluster.states = slices.Insert(cluster.states, next, discovered+" readyMembers=2")
	cluster.at = slices.Insert(cluster.at, next, recorded[lastMember].at[0])
}
