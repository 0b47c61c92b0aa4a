// Package database reads and shrinks untrusted etcd database files, and builds new ones from them.
//
// Memory use does not depend on the file's size: the file is read page by page, live keys are counted in partitions on
// disk above a fixed number, and the lists of prefixes and names have a maximum length.
//
// Snapshots are not checked with bbolt. Its Check rebuilds the free list in a goroutine that panics on a damaged page,
// and it reads through a memory map, where a wrong offset is a fatal fault. walk.go does the same checks with bounded
// reads and reports the offset of the damage. Only a file that passes is given to etcdutl, and bbolt opens only
// etcdutl's output and the files that a Builder creates. squeeze.go removes free pages with bounded reads too.
package database
