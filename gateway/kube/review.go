package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// Review is the result of a TokenReview.
type Review struct {
	Known  bool
	User   string
	Groups []string
	// WrongAudience reports that the token is valid, but for another audience. Known is then false.
	WrongAudience bool
}

// ReviewToken identifies a token's owner with a TokenReview. The token must be for one of the audiences,
// or for the API server if none is given. A server without audience support ignores the list, so
// ReviewToken also checks the audiences in the response.
func (s *Server) ReviewToken(ctx context.Context, token string, audiences []string) (*Review, error) {
	type status struct {
		Authenticated bool `json:"authenticated"`
		User          struct {
			Username string   `json:"username"`
			Groups   []string `json:"groups"`
		} `json:"user"`
		Audiences []string `json:"audiences"` // of those that were asked for
	}
	var got struct {
		Status status `json:"status"`
	}
	own, err := s.ownToken()
	if err != nil {
		return nil, err
	}
	err = s.Post(ctx, "/apis/authentication.k8s.io/v1/tokenreviews", own, map[string]any{
		"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": map[string]any{"token": token, "audiences": audiences},
	}, &got)
	if err != nil {
		return nil, fmt.Errorf("review a token with Kubernetes: %w", err)
	}
	st := &got.Status
	if !st.Authenticated || st.User.Username == "" {
		return &Review{}, nil
	}
	if len(audiences) > 0 && !slices.ContainsFunc(st.Audiences, func(a string) bool { return slices.Contains(audiences, a) }) {
		return &Review{WrongAudience: true}, nil
	}
	return &Review{Known: true, User: st.User.Username, Groups: st.User.Groups}, nil
}

// Access describes an action to authorize.
type Access struct {
	Group     string `json:"group"`
	Resource  string `json:"resource"`
	Name      string `json:"name,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Verb      string `json:"verb"`
}

// CheckAccess asks whether the owner of a token may do something, by a SelfSubjectAccessReview.
func (s *Server) CheckAccess(ctx context.Context, token string, a Access) (bool, error) {
	var got struct {
		Status struct {
			Allowed bool `json:"allowed"`
		} `json:"status"`
	}
	err := s.Post(ctx, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", token, map[string]any{
		"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": map[string]any{"resourceAttributes": a},
	}, &got)
	var answer *Status
	if errors.As(err, &answer) && (answer.Code == http.StatusUnauthorized || answer.Code == http.StatusForbidden) {
		return false, nil // the server rejects the token itself
	}
	if err != nil {
		return false, fmt.Errorf("check with Kubernetes whether the caller may %s %s: %w", a.Verb, a.Resource, err)
	}
	return got.Status.Allowed, nil
}
