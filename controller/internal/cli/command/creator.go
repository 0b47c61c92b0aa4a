package command

import (
	"context"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// creatorRecorder is a client that records the user's name on each job that it creates.
type creatorRecorder struct{ client.WithWatch }

// Create implements client.Writer.
func (c creatorRecorder) Create(ctx context.Context, object client.Object, opts ...client.CreateOption) error {
	switch job := object.(type) {
	case *backupsv1alpha1.BackupJob:
		c.recordCreator(ctx, &job.ObjectMeta)
	case *backupsv1alpha1.RestoreJob:
		c.recordCreator(ctx, &job.ObjectMeta)
	}
	return c.WithWatch.Create(ctx, object, opts...)
}

// recordCreator asks the API server who the user is. If that fails, the job is created without the name.
func (c creatorRecorder) recordCreator(ctx context.Context, job *metav1.ObjectMeta) {
	review := &authenticationv1.SelfSubjectReview{}
	if err := c.WithWatch.Create(ctx, review); err == nil {
		metav1.SetMetaDataAnnotation(job, backupsv1alpha1.AnnotationCreatedBy, review.Status.UserInfo.Username)
	}
}
