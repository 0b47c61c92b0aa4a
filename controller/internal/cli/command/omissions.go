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

// Tolerate records a missing permission and returns nil. It returns any other error.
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

// NoteOmissions prints one line to stderr, unless nothing was left out.
func (e *Env) NoteOmissions(o *Omissions) {
	var parts []string
	for _, each := range o.List() {
		parts = append(parts, each.What+" ("+each.Permission+")")
	}
	if len(parts) > 0 {
		e.Notef("Not shown for lack of RBAC permissions: %s.\n", strings.Join(parts, "; "))
	}
}
