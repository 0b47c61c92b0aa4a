// Package undelete finds the deletion of an object in a change log, and names what an undelete does not bring back.
//
//	history := NewSearch(deleted).History(start)  // deleted comes from selection.LookUp
//	err := history.Add(revision)                  // for each revision of the log
//	deletion := history.Deletion()                // has the revision to restore
//	assessment, err := deletion.Assess(snapshot, presence)
//
// Reserve allocates the addresses of a Service that returns. Package selection chooses and checks the keys to write, as
// for any restore, and defines the terms.
package undelete
