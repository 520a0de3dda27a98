package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
)

// Namespace is that of the pod in which the process runs.
func Namespace() (string, error) {
	b, err := os.ReadFile(serviceAccountDir + "namespace")
	return strings.TrimSpace(string(b)), err
}

// PodReturns reports whether a pod of a StatefulSet is started again when it has stopped:
// not if the set is gone, is being deleted, or has fewer pods now.
func (s *Server) PodReturns(ctx context.Context, namespace, set, pod string) (bool, error) {
	ordinal, err := strconv.Atoi(strings.TrimPrefix(pod, set+"-"))
	if err != nil {
		return false, fmt.Errorf("%s is not a pod of the StatefulSet %s", pod, set)
	}
	var got struct {
		Metadata struct {
			DeletionTimestamp string `json:"deletionTimestamp"`
		} `json:"metadata"`
		Spec struct {
			Replicas *int `json:"replicas"`
			Ordinals struct {
				Start int `json:"start"`
			} `json:"ordinals"`
		} `json:"spec"`
	}
	own, err := s.ownToken()
	if err != nil {
		return false, err
	}
	err = s.Get(ctx, fmt.Sprintf("/apis/apps/v1/namespaces/%s/statefulsets/%s", url.PathEscape(namespace), url.PathEscape(set)), own, &got)
	var answer *Status
	if errors.As(err, &answer) && answer.Code == http.StatusNotFound {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("ask Kubernetes for the StatefulSet %s: %w", set, err)
	}
	replicas := 1
	if got.Spec.Replicas != nil {
		replicas = *got.Spec.Replicas
	}
	return got.Metadata.DeletionTimestamp == "" && ordinal < got.Spec.Ordinals.Start+replicas && ordinal >= got.Spec.Ordinals.Start, nil
}
