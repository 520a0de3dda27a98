package authz

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/gateway/kube"
)

// openShift authorizes callers through the OpenShift API server, as the Tempo operator does: a role allows
// get or create on the resource that is named after the tenant.
type openShift struct {
	server          *kube.Server
	limitNamespaces bool
}

// verbs maps permissions to Kubernetes verbs. A role grants each only by listing it, or *.
var verbs = map[Permission]string{Read: "get", Write: "create", Save: "save", Alert: "alert", Delete: "delete"}

// OpenShift returns an Authorizer that uses OpenShift's roles. If namespaces is set, readers are
// restricted to the projects that they can list.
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
		return Decision{}, fmt.Errorf("list the user's OpenShift projects: %w", err)
	}
	d.Namespaces = []string{}
	for _, p := range projects.Items {
		d.Namespaces = append(d.Namespaces, p.Metadata.Name)
	}
	return d, nil
}
