// Package actionlog logs disruptive actions at the default level, so that the log shows what the controller did to a
// tenant.
//
// Each line has the keys action, target and cause. The logger of the reconcile adds the request or job. Deletions and
// evictions are logged by the client (see NewClient), and the state machine supplies the cause, so most code does not
// need this package.
package actionlog

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

// Action is the value of the log key action. Users filter by it, so the values must not change.
type Action string

// Actions on Kubernetes objects and S3 objects.
const (
	Delete        Action = "Delete"
	Evict         Action = "Evict"
	ScaleDown     Action = "ScaleDown"
	ScaleUp       Action = "ScaleUp"
	Suspend       Action = "Suspend"
	Resume        Action = "Resume"
	ReleaseVolume Action = "ReleaseVolume"
)

// Actions in etcd.
const (
	ChangePassword Action = "ChangePassword"
	Compact        Action = "Compact"
	Defragment     Action = "Defragment"
	DisarmAlarm    Action = "DisarmAlarm"
	EnableAuth     Action = "EnableAuth"
	GrantRole      Action = "GrantRole"
	MoveLeader     Action = "MoveLeader"
	WriteKeys      Action = "WriteKeys"
)

type causeKey struct{}

// WithCause returns a context whose actions are logged with this cause. The cause replaces an earlier cause, and must
// not contain a secret.
func WithCause(ctx context.Context, cause string) context.Context {
	return context.WithValue(ctx, causeKey{}, cause)
}

// Log logs one action. Call it once the action has succeeded, or before the action if it takes long. The message should
// name the target, because the logger drops a message that repeats too often within a second.
func Log(ctx context.Context, action Action, target, message string, keysAndValues ...any) {
	cause, _ := ctx.Value(causeKey{}).(string)
	fields := append([]any{"action", string(action), "target", target, "cause", cause}, keysAndValues...)
	log.FromContext(ctx).Info(message, fields...)
}

// Scaled logs a change of the number of replicas. It logs nothing if the number is the same.
func Scaled(ctx context.Context, target string, from, to int) {
	if to == from {
		return
	}
	action := ScaleUp
	if to < from {
		action = ScaleDown
	}
	Log(ctx, action, target, fmt.Sprintf("scaled %s from %d to %d", target, from, to))
}

// Object returns the target for a Kubernetes object.
func Object(kind string, o client.Object) string {
	if o.GetNamespace() == "" {
		return kind + " " + o.GetName()
	}
	return kind + " " + o.GetNamespace() + "/" + o.GetName()
}

// Member returns the target for an etcd member.
func Member(host string) string { return "etcd member " + host }

// S3Object returns the target for an object in a bucket.
func S3Object(bucket, key string) string { return "s3://" + bucket + "/" + key }
