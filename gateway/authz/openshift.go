package authz

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/gateway/kube"
)

// openShift asks the API server of OpenShift what the caller may do there, in the terms of
// the Tempo operator: a role allows get or create on the resource of the tenant's name.
type openShift struct {
	server          *kube.Server
	limitNamespaces bool
}

// verbs are the permissions in the words of Kubernetes. It has no verb save of its own, so a role has that
// only if it names it, or *.
var verbs = map[Permission]string{Read: "get", Write: "create", Save: "save"}

// OpenShift has the roles of OpenShift decide. With namespaces, readers see whole only the
// spans of the projects that they see there.
func OpenShift(s *kube.Server, namespaces bool) Authorizer {
	return newCached(&openShift{s, namespaces})
}

// Authorize implements Authorizer.
func (o *openShift) Authorize(ctx context.Context, r *Request) (d Decision, err error) {
	if r.Caller.Token == "" {
		return d, nil
	}
	d.Allowed, err = o.server.CheckAccess(ctx, r.Caller.Token, kube.Access{Group: "tempo.grafana.com", Resource: r.Tenant, Name: resource, Verb: verbs[r.Permission]})
	if err != nil || !d.Allowed || !o.limitNamespaces || r.Permission != Read {
		return d, err
	}
	var projects struct {
		Items []struct {
			Metadata struct {
				Name string `json:"name"`
			} `json:"metadata"`
		} `json:"items"`
	}
	if err := o.server.Get(ctx, "/apis/project.openshift.io/v1/projects", r.Caller.Token, &projects); err != nil {
		return Decision{}, fmt.Errorf("ask OpenShift for somebody's projects: %w", err)
	}
	d.Namespaces = []string{}
	for _, p := range projects.Items {
		d.Namespaces = append(d.Namespaces, p.Metadata.Name)
	}
	return d, nil
}
