package opsrequest

import (
	"context"
	"errors"
)

// DeleteUnwritten implements etcd.Maintenance.
func (fakeConn) DeleteUnwritten(context.Context, string, string, int64) (bool, error) {
	return false, errors.New("no request deletes keys")
}
