package traffic

import (
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/trace"
)

// Service identifies a service. Namespace is its service.namespace, and matters only if Ambiguous is set.
type Service struct {
	Name, Namespace string
	// Ambiguous is set if there are services of this name in several namespaces.
	Ambiguous bool
}

// String returns "namespace/name" if the name alone is ambiguous, as the label job of Prometheus does.
func (s Service) String() string {
	if s.Namespace == "" {
		return s.Name
	}
	return s.Namespace + "/" + s.Name
}

// Qualifier returns the value of the JSON field serviceNamespace, which is absent for an unambiguous name.
func (s Service) Qualifier() *string {
	if !s.Ambiguous {
		return nil
	}
	return &s.Namespace
}

// Condition returns the TraceQL condition for the service's spans. It can be an operand of &&.
func (s Service) Condition() string {
	is := OfService(s.Name)
	if s.Name == trace.UnknownService {
		is = "(" + is + ")"
	}
	if s.Ambiguous {
		is += " && " + InNamespace(s.Namespace)
	}
	return is
}

// OfService returns a TraceQL condition that selects the spans of a service. For trace.UnknownService it
// also selects spans without a service name.
func OfService(name string) string {
	is := "resource.service.name = " + strconv.Quote(name)
	if name == trace.UnknownService {
		return is + ` || !(resource.service.name != "")`
	}
	return is
}

// InNamespace returns the TraceQL condition for the spans in a service.namespace, or for "" in none.
func InNamespace(namespace string) string {
	if namespace == "" {
		return `!(resource.service.namespace != "")`
	}
	return "resource.service.namespace = " + strconv.Quote(namespace)
}

// K8sNamespaces returns the names in a k8s.namespace.name as rollups write it. That is a list if the copies of a span
// disagree (see trace.MergeCopies). Such a span runs in each of them, but is redacted for every restricted user: never
// decide by these names what a user may see.
func K8sNamespaces(value string) []string {
	if strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]") {
		return strings.Split(value[1:len(value)-1], ",")
	}
	return []string{value}
}

// Namespaces has the sorted namespaces of each service name. The lack of a namespace counts as one.
type Namespaces map[string][]string

// Add records that a service exists.
func (n Namespaces) Add(name, namespace string) {
	if at, known := slices.BinarySearch(n[name], namespace); !known {
		n[name] = slices.Insert(n[name], at, namespace)
	}
}

// Service returns the identity of a service. Call it after the last Add.
func (n Namespaces) Service(name, namespace string) Service {
	if len(n[name]) < 2 {
		return Service{Name: name}
	}
	return Service{name, namespace, true}
}

// Of returns the namespace of a service, which its identity has only if its name is ambiguous.
func (n Namespaces) Of(s Service) string {
	if all := n[s.Name]; len(all) == 1 {
		return all[0]
	}
	return s.Namespace
}

// Callee returns the service that a caller in some namespace means by a name: the only one with that name,
// or else the one in the caller's namespace. The name may be a host of Kubernetes, such as reviews.shop.svc.cluster.local.
func (n Namespaces) Callee(name, callerNamespace string) (s Service, ok bool) {
	if labels := strings.SplitN(name, ".", 4); n[name] == nil && len(labels) > 1 {
		if len(labels) > 2 && labels[2] == "svc" || len(labels) == 2 && slices.Contains(n[labels[0]], labels[1]) {
			return n.Callee(labels[0], labels[1])
		}
	}
	_, near := slices.BinarySearch(n[name], callerNamespace)
	return n.Service(name, callerNamespace), near || len(n[name]) == 1
}
