package command

import (
	"slices"
	"strings"
	"sync"
)

// Omissions collects what a command leaves out because the user lacks RBAC permissions. It is safe for concurrent use.
type Omissions struct {
	mu  sync.Mutex
	all []Omission
}

// Omission is a part of the output, and the permission that it needs.
type Omission struct {
	What       string `json:"what"`
	Permission string `json:"permission"`
}

// Tolerate takes the error from reading a part of the output. If the cause is a missing permission, it records the
// omission and returns nil. It returns any other error unchanged.
func (o *Omissions) Tolerate(what string, err error) error {
	permission := MissingPermission(err)
	if permission == "" {
		return err
	}
	o.Add(Omission{What: what, Permission: permission})
	return nil
}

// Add records omissions that are not recorded yet.
func (o *Omissions) Add(omissions ...Omission) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, omission := range omissions {
		if !slices.Contains(o.all, omission) {
			o.all = append(o.all, omission)
		}
	}
}

// List returns the omissions in a stable order.
func (o *Omissions) List() []Omission {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.SortedFunc(slices.Values(o.all), func(a, b Omission) int { return strings.Compare(a.What, b.What) })
}

// NoteOmissions lists the omissions in one line on stderr. It prints nothing if there are none.
func (e *Env) NoteOmissions(o *Omissions) {
	var parts []string
	for _, omission := range o.List() {
		parts = append(parts, omission.What+" ("+omission.Permission+")")
	}
	if len(parts) > 0 {
		e.Notef("Not shown for lack of RBAC permissions: %s.\n", strings.Join(parts, "; "))
	}
}
