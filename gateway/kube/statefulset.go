package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Namespace is that of the pod in which the process runs.
func Namespace() (string, error) {
	b, err := os.ReadFile(serviceAccountDir + "namespace")
	return strings.TrimSpace(string(b)), err
}

// Metadata has the fields of an object's metadata that are used.
type Metadata struct {
	Name, UID, ResourceVersion           string
	Generation                           int64
	Labels, Annotations                  map[string]string
	CreationTimestamp, DeletionTimestamp time.Time
}

// Terminating reports whether the object is being deleted.
func (m *Metadata) Terminating() bool { return !m.DeletionTimestamp.IsZero() }

// StatefulSet has the fields of a StatefulSet that are used.
type StatefulSet struct {
	Metadata Metadata
	Spec     struct {
		Replicas *int
		Ordinals struct{ Start int }
	}
	Status struct {
		ObservedGeneration              int64
		CurrentRevision, UpdateRevision string
	}
}

// PodNames returns the pods that the set keeps running, by ordinal.
func (s *StatefulSet) PodNames() []string {
	if s.Metadata.Terminating() {
		return nil
	}
	replicas := 1
	if s.Spec.Replicas != nil {
		replicas = *s.Spec.Replicas
	}
	var names []string
	for i := range replicas {
		names = append(names, s.Metadata.Name+"-"+strconv.Itoa(s.Spec.Ordinals.Start+i))
	}
	return names
}

// SetOf returns the name of the StatefulSet that a pod of this name belongs to, or "" if it has no ordinal.
func SetOf(pod string) string {
	at := strings.LastIndexByte(pod, '-')
	if _, err := strconv.Atoi(pod[at+1:]); err != nil || at < 0 {
		return ""
	}
	return pod[:at]
}

func statefulSetPath(namespace, name string) string {
	return fmt.Sprintf("/apis/apps/v1/namespaces/%s/statefulsets/%s", url.PathEscape(namespace), url.PathEscape(name))
}

// StatefulSet reads a StatefulSet.
func (s *Server) StatefulSet(ctx context.Context, namespace, name string) (*StatefulSet, error) {
	set := &StatefulSet{Metadata: Metadata{Name: name}}
	if err := s.asSelf(ctx, http.MethodGet, statefulSetPath(namespace, name), nil, set); err != nil {
		return nil, fmt.Errorf("ask Kubernetes for the StatefulSet %s: %w", name, err)
	}
	return set, nil
}

// Promote makes a set's newest revision its current one, from which Kubernetes creates the pods below the
// set's partition. It fails if the set has changed since it was read.
func (s *Server) Promote(ctx context.Context, namespace string, set *StatefulSet) error {
	patch := map[string]any{
		"metadata": map[string]string{"resourceVersion": set.Metadata.ResourceVersion},
		"status":   map[string]string{"currentRevision": set.Status.UpdateRevision},
	}
	return s.asSelf(ctx, http.MethodPatch, statefulSetPath(namespace, set.Metadata.Name)+"/status", patch, &struct{}{})
}

// PodReturns reports whether a pod of a StatefulSet is started again when it has stopped:
// not if the set is gone, is being deleted, or has fewer pods now.
func (s *Server) PodReturns(ctx context.Context, namespace, set, pod string) (bool, error) {
	if SetOf(pod) != set {
		return false, fmt.Errorf("%s is not a pod of the StatefulSet %s", pod, set)
	}
	got, err := s.StatefulSet(ctx, namespace, set)
	if HasCode(err, http.StatusNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return slices.Contains(got.PodNames(), pod), nil
}

// HasCode reports whether err is the server's answer with this status code.
func HasCode(err error, code int) bool {
	var answer *Status
	return errors.As(err, &answer) && answer.Code == code
}
