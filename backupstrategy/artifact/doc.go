// Package artifact verifies a snapshot before anything is deleted, and prepares the copy that a restore starts from. It
// needs no cluster.
//
//	workspace := scratch.Open(...)    checks free space and the limit
//	file := Fetch(...)                downloads; checks the size, the recorded sha256 and etcd's trailing sha256
//	facts := file.Inspect(...)        reads every page and entry of the database
//	Fit(facts, ...)                   checks version, quota, volume and auth
//	prepared := Prepare(...)          tries etcdutl of the snapshot's minor version, bumps the revision and compacts
//
// Memory use does not depend on the snapshot's size, here and in the subpackages.
package artifact
