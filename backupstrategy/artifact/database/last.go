package database

// Last describes the last revision of a key.
type Last struct {
	Number          int64 // the revision's zero-based position in the input
	Deleted, Leased bool
}

// LastRevisions calls the function each with the last revision of every key, including deleted ones, in no particular
// order. The input is a function that visits revisions in order. Above a fixed number of keys, temporary files go to
// spillDir.
func LastRevisions(spillDir string, revisions func(visit func(Revision) error) error, each func(Last)) error {
	keys := newKeyCounter(spillDir)
	defer keys.close()
	var number int64
	err := revisions(func(r Revision) error {
		// keyCounter does not interpret the field bytes, so it can carry the revision's position.
		s := keyState{bytes: number}
		number++
		if !r.Deleted {
			s.flags |= stateLive
		}
		if r.Lease != 0 {
			s.flags |= stateLeased
		}
		return keys.update(r.Key, s)
	})
	if err != nil {
		return err
	}
	return keys.each(func(s keyState) {
		each(Last{Number: s.bytes, Deleted: s.flags&stateLive == 0, Leased: s.flags&stateLeased != 0})
	})
}
