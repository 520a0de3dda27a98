package kube

import (
	"context"
	"net/http"
	"net/url"
	"slices"
)

// Pod has the fields of a pod that are used.
type Pod struct {
	Metadata Metadata
	Status   struct{ Conditions []Condition }
}

// Condition is an entry of an object's status.conditions.
type Condition struct{ Type, Status string }

// Ready reports whether the pod passes its readiness probes and is not being deleted.
func (p *Pod) Ready() bool {
	return !p.Metadata.Terminating() && slices.Contains(p.Status.Conditions, Condition{"Ready", "True"})
}

// Revision returns the revision of its StatefulSet from which the pod was created.
func (p *Pod) Revision() string { return p.Metadata.Labels["controller-revision-hash"] }

func podsPath(namespace string) string {
	return "/api/v1/namespaces/" + url.PathEscape(namespace) + "/pods"
}

// Pods lists the pods that match a label selector.
func (s *Server) Pods(ctx context.Context, namespace, selector string) ([]*Pod, error) {
	var list struct{ Items []*Pod }
	err := s.asSelf(ctx, http.MethodGet, podsPath(namespace)+"?labelSelector="+url.QueryEscape(selector), nil, &list)
	return list.Items, err
}

// DeletePod deletes a pod gracefully. It fails if another pod has taken the name since the pod was read.
func (s *Server) DeletePod(ctx context.Context, namespace string, pod *Pod) error {
	options := map[string]any{"preconditions": map[string]string{"uid": pod.Metadata.UID}}
	return s.asSelf(ctx, http.MethodDelete, podsPath(namespace)+"/"+url.PathEscape(pod.Metadata.Name), options, &struct{}{})
}
