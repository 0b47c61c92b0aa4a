package downloadcheck

import (
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// The check's Pod gets the member's proxy settings under other names and paths. Admission may inject a proxy into that
// Pod too, and a download through a proxy that the member lacks would prove nothing.
const (
	memberPrefix = "MEMBER_"
	memberRoot   = "/member"
)

// envCertDirs lists the directories of the system roots. It adds the CA of a proxy that intercepts TLS.
const envCertDirs = "SSL_CERT_DIR"

var proxyVariables = []string{
	"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY",
	"http_proxy", "https_proxy", "no_proxy",
	envCertDirs,
}

// referencePattern matches $(NAME) in the value of a variable, and $$, which is an escaped $.
var referencePattern = regexp.MustCompile(`\$\$|\$\([^)]+\)`)

var errProxyNotCopied = errors.New("the check's Pod may get only the proxy variables of a member")

// addMemberProxy gives the Pod the proxy settings that admission injects into the first member's restore container.
// Values from Secrets stay references.
func addMemberProxy(pod, member *corev1.Pod) error {
	restore := etcdoperator.RestoreAgent.ContainerOf(member)
	if restore == nil {
		return nil
	}

	// A later variable overrides an earlier one, as env overrides envFrom.
	variables, err := renamedProxyVariables(append(proxyVariablesOf(restore.EnvFrom), restore.Env...))
	if err != nil {
		return err
	}
	check := &pod.Spec.Containers[0]
	check.Env = append(check.Env, variables...)
	if len(variables) > 0 {
		mountProxyCAs(pod, member.Spec.Volumes, restore.VolumeMounts)
	}
	return nil
}

// proxyVariablesOf returns a reference to each key of the sources that would become a proxy variable.
func proxyVariablesOf(sources []corev1.EnvFromSource) []corev1.EnvVar {
	var variables []corev1.EnvVar
	for _, source := range sources {
		for _, name := range proxyVariables {
			if key, found := strings.CutPrefix(name, source.Prefix); found && key != "" {
				variables = append(variables, corev1.EnvVar{Name: name, ValueFrom: optionalKeyOf(source, key)})
			}
		}
	}
	return variables
}

func optionalKeyOf(source corev1.EnvFromSource, key string) *corev1.EnvVarSource {
	if source.SecretRef != nil {
		return &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
			LocalObjectReference: source.SecretRef.LocalObjectReference, Key: key, Optional: new(true),
		}}
	}
	return &corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{
		LocalObjectReference: source.ConfigMapRef.LocalObjectReference, Key: key, Optional: new(true),
	}}
}

// renamedProxyVariables returns the proxy variables with memberPrefix.
func renamedProxyVariables(all []corev1.EnvVar) ([]corev1.EnvVar, error) {
	var renamed []corev1.EnvVar
	for _, variable := range all {
		if !slices.Contains(proxyVariables, variable.Name) {
			continue
		}
		value, complete := renameReferences(variable.Value)
		if !complete {
			return nil, fmt.Errorf("%w, but %s refers to another variable; inject its whole value",
				errProxyNotCopied, variable.Name)
		}
		variable.Name = memberPrefix + variable.Name
		variable.Value = value
		renamed = append(renamed, variable)
	}
	return renamed, nil
}

// renameReferences adds memberPrefix to the references to proxy variables. complete is false if the value refers to a
// variable that the check's Pod lacks.
func renameReferences(value string) (renamed string, complete bool) {
	complete = true
	renamed = referencePattern.ReplaceAllStringFunc(value, func(reference string) string {
		name := strings.Trim(reference, "$()")
		if slices.Contains(proxyVariables, name) {
			return "$(" + memberPrefix + name + ")"
		}
		isInEveryPod := strings.HasPrefix(name, "KUBERNETES_SERVICE_")
		if reference != "$$" && !isInEveryPod {
			complete = false
		}
		return reference
	})
	return renamed, complete
}

// mountProxyCAs mounts the ConfigMaps of the restore container below memberRoot, because envCertDirs may name them.
func mountProxyCAs(pod *corev1.Pod, volumes []corev1.Volume, mounts []corev1.VolumeMount) {
	check := &pod.Spec.Containers[0]
	for i, mount := range mounts {
		found := slices.IndexFunc(volumes, func(v corev1.Volume) bool {
			return v.Name == mount.Name && v.ConfigMap != nil && v.ConfigMap.Name != storeca.ConfigMapName
		})
		if found < 0 {
			continue
		}

		volume := volumes[found]
		volume.Name = fmt.Sprint("member-", i)
		pod.Spec.Volumes = append(pod.Spec.Volumes, volume)

		mount.Name = volume.Name
		mount.MountPath = path.Join(memberRoot, mount.MountPath)
		check.VolumeMounts = append(check.VolumeMounts, mount)
	}
}

// useMemberProxy replaces the proxy settings of this process with the member's. It must precede the first request,
// because Go reads them only once.
func useMemberProxy() error {
	for _, name := range proxyVariables {
		value := os.Getenv(memberPrefix + name)
		if name == envCertDirs && value != "" {
			// Each directory is either in the image or mounted by mountProxyCAs.
			for dir := range strings.SplitSeq(value, ":") {
				value += ":" + path.Join(memberRoot, dir)
			}
		}
		if err := os.Setenv(name, value); err != nil {
			return fmt.Errorf("set the variable %s: %w", name, err)
		}
	}
	return nil
}
