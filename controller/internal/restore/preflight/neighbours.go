package preflight

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// mostNamed is how many neighbours a message names.
const mostNamed = 3

// largest names the neighbours that use most of a resource, for whoever has to make room.
func largest(q *corev1.ResourceQuota, neighbours Objects, name corev1.ResourceName) string {
	type user struct {
		who    string
		amount resource.Quantity
	}
	var users []user
	note := func(who string, o Objects) {
		if amount := usage(q, o)[name]; !amount.IsZero() {
			users = append(users, user{who, amount})
		}
	}
	for i := range neighbours.Pods {
		note("Pod "+neighbours.Pods[i].Name, Objects{Pods: neighbours.Pods[i : i+1]})
	}
	for i := range neighbours.Claims {
		note("PersistentVolumeClaim "+neighbours.Claims[i].Name, Objects{Claims: neighbours.Claims[i : i+1]})
	}
	if len(users) == 0 {
		return ""
	}
	slices.SortStableFunc(users, func(a, b user) int { return b.amount.Cmp(a.amount) })
	var named []string
	for _, u := range users[:min(len(users), mostNamed)] {
		named = append(named, fmt.Sprintf("%s %s", u.who, u.amount.String()))
	}
	return " (most: " + strings.Join(named, ", ") + ")"
}
