package authz

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ErrUnknownRestriction is the error for a hook's answer that may allow less than Clew would take it to.
var ErrUnknownRestriction = errors.New("the tenant's authorization hook sent a restriction that Clew cannot apply")

// parseResult accepts a boolean or {"allowed": "true", "data": "…"}. A missing result denies the request.
func parseResult(result json.RawMessage) (d Decision, err error) {
	if len(result) == 0 || json.Unmarshal(result, &d.Allowed) == nil {
		return d, nil
	}
	var verdict struct{ Allowed any }
	if err := json.Unmarshal(result, &verdict); err != nil {
		return d, fmt.Errorf("read the answer of the tenant's hook: %w", err)
	}
	allowed, err := strconv.ParseBool(fmt.Sprint(verdict.Allowed))
	if err != nil {
		return d, errors.New("read the answer of the tenant's hook: allowed is neither true nor false")
	}
	if !allowed {
		return d, nil
	}
	var whole struct {
		Allowed, Reason, Message any
		Data                     json.RawMessage
	}
	if err = decodeKnown(result, &whole); err == nil {
		d.Namespaces, err = namespacesOf(whole.Data)
	}
	if err != nil {
		return Decision{}, fmt.Errorf("%w: %w", ErrUnknownRestriction, err)
	}
	d.Allowed = true
	return d, nil
}

// decodeKnown refuses unknown fields and further values, because they may be restrictions.
func decodeKnown(data []byte, v any) error {
	if !json.Valid(data) {
		return fmt.Errorf("%.80q is not JSON", data)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	return d.Decode(v)
}

// namespacesOf parses the matchers that opa-openshift sends (github.com/observatorium/opa-openshift), as JSON or
// as a string with JSON. It returns nil if there is no restriction.
func namespacesOf(data json.RawMessage) ([]string, error) {
	var text string
	if json.Unmarshal(data, &text) == nil {
		data = []byte(text)
	}
	if len(data) == 0 {
		return nil, nil
	}
	var with struct {
		Matchers  json.RawMessage
		MatcherOp string
	}
	if err := decodeKnown(data, &with); err != nil || with.Matchers == nil {
		return nil, err
	}
	var matchers []matcher // null is how Go encodes an empty list
	if err := decodeKnown(with.Matchers, &matchers); err != nil {
		return nil, err
	}
	op := strings.ToLower(with.MatcherOp)
	if op != "" && op != "and" && op != "or" {
		return nil, fmt.Errorf("matcherOp %.80q is neither and nor or", with.MatcherOp)
	}
	out := []string{}
	for i, m := range matchers {
		names, err := m.namespaces()
		if err != nil {
			return nil, err
		}
		if i == 0 || op == "or" {
			out = union(out, names)
			continue
		}
		out = slices.DeleteFunc(out, func(name string) bool {
			_, found := slices.BinarySearch(names, name)
			return !found
		})
	}
	return out, nil
}

// matcher is a label matcher of Prometheus.
type matcher struct {
	Type  any
	Name  string
	Value string
}

var (
	namespaceLabel = regexp.MustCompile(`(?i)^(resource[._])?((k8s|kubernetes)[._])?namespace([._]name)?$`)
	namespaceName  = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
)

// namespaces returns the sorted names that a matcher lists.
func (m *matcher) namespaces() ([]string, error) {
	if !namespaceLabel.MatchString(m.Name) {
		return nil, fmt.Errorf("matcher %.80q: only Kubernetes namespaces can be restricted, as kubernetes_namespace_name", m.Name)
	}
	var names []string
	switch m.Type {
	case 0.0, "=":
		names = []string{m.Value}
	case nil, 2.0, "=~":
		names = strings.Split(m.Value, "|")
	default:
		return nil, fmt.Errorf("matcher %s: type %v is neither 0 (=) nor 2 (=~)", m.Name, m.Type)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	for _, name := range names {
		if !namespaceName.MatchString(name) {
			return nil, fmt.Errorf("matcher %s: %.80q is not the name of a namespace: list the names, as in cart|checkout", m.Name, name)
		}
	}
	return union(names, nil), nil
}
