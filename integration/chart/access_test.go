package chart

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const (
	withBucket = "storage: {s3: {bucket: traces}}\n"
	withLogin  = withBucket + "gateway: {enabled: true, secretName: tenants}\n"
)

// network is the pods of a release by component, and its policies. All pods are in one namespace.
type network struct {
	t        *testing.T
	pods     map[string]*corev1.PodTemplateSpec
	policies []*networkingv1.NetworkPolicy
}

func networkOf(t *testing.T, values string) *network {
	t.Helper()
	n := &network{t: t, pods: map[string]*corev1.PodTemplateSpec{}}
	for _, text := range renderFile(t, values) {
		o, err := decode(text)
		if err != nil {
			t.Fatal(err)
		}
		const component = "app.kubernetes.io/component"
		switch o := o.(type) {
		case *appsv1.Deployment:
			n.pods[o.Labels[component]] = &o.Spec.Template
		case *appsv1.StatefulSet:
			n.pods[o.Labels[component]] = &o.Spec.Template
		case *corev1.Pod:
			n.pods["verify"] = &corev1.PodTemplateSpec{ObjectMeta: o.ObjectMeta, Spec: o.Spec}
		case *networkingv1.NetworkPolicy:
			n.policies = append(n.policies, o)
		}
	}
	return n
}

func (n *network) selects(s *metav1.LabelSelector, pod labels.Set) bool {
	selector, err := metav1.LabelSelectorAsSelector(s)
	if err != nil {
		n.t.Fatal(err)
	}
	return selector.Matches(pod)
}

// admits applies the rules of Kubernetes: a pod that no policy selects is open, and the policies add up.
func (n *network) admits(from, to labels.Set, port corev1.ContainerPort) bool {
	isSource := func(p networkingv1.NetworkPolicyPeer) bool { return n.selects(p.PodSelector, from) }
	isPort := func(p networkingv1.NetworkPolicyPort) bool { return p.Port.StrVal == port.Name }
	isolated := false
	for _, policy := range n.policies {
		if !n.selects(&policy.Spec.PodSelector, to) {
			continue
		}
		isolated = true
		for _, rule := range policy.Spec.Ingress {
			if (len(rule.From) == 0 || slices.ContainsFunc(rule.From, isSource)) && (len(rule.Ports) == 0 || slices.ContainsFunc(rule.Ports, isPort)) {
				return true
			}
		}
	}
	return !isolated
}

// reached returns the ports that a component reaches, or else a pod with the label app: from.
func (n *network) reached(from string) (ports []string) {
	source := labels.Set{"app": from}
	if pod := n.pods[from]; pod != nil {
		source = pod.Labels
	}
	for _, name := range slices.Sorted(maps.Keys(n.pods)) {
		for _, port := range n.pods[name].Spec.Containers[0].Ports {
			if n.admits(source, n.pods[name].Labels, port) {
				ports = append(ports, fmt.Sprintf("%s:%d", name, port.ContainerPort))
			}
		}
	}
	return ports
}

func TestNobodyGoesAroundTheLogin(t *testing.T) {
	t.Parallel()
	const scraped = "monitoring: {serviceMonitor: {enabled: true}}\n"
	const lists = `networkPolicy:
  clients: [{podSelector: {matchLabels: {app: proxy}}}]
  senders: [{podSelector: {matchLabels: {app: shop}}}]
  queryWithoutLogin: [{podSelector: {matchLabels: {app: grafana}}}]
  monitoring: [{podSelector: {matchLabels: {app: prometheus}}}]
`
	const single = "mode: single\n"
	for _, tt := range []struct{ values, from, want string }{
		{scraped, "stranger", "compactor:3201 distributor:3201 frontend:3201 gateway:3201 gateway:8080 gateway:8090 ingester:3201 querier:3201"},
		{single, "stranger", "single:3201 single:8080 single:8090"},
		{lists, "stranger", ""},
		{lists, "proxy", "gateway:8080 gateway:8090"},
		{lists, "prometheus", "compactor:3201 distributor:3201 frontend:3201 gateway:3201 ingester:3201 querier:3201"},
		{lists, "grafana", "frontend:3200 frontend:16686 frontend:9411 frontend:16685 frontend:9095"},
		{single + lists, "prometheus", "single:3201"},
		{single + lists, "shop", "single:4317 single:4318 single:14268 single:14250 single:9411 single:5778 single:5779 single:6831 single:6832"},
	} {
		if got := strings.Join(networkOf(t, withLogin+tt.values).reached(tt.from), " "); got != tt.want {
			t.Errorf("%s reaches %s, want %s, with\n%s", tt.from, got, tt.want, tt.values)
		}
	}
	if objects := strings.Join(renderFile(t, withLogin+scraped), ""); !strings.Contains(objects, "endpoints:\n    - port: metrics\n") {
		t.Error("the ServiceMonitor names a port that is closed")
	}
}

func TestOnlyMembersReachMembers(t *testing.T) {
	t.Parallel()
	cluster := networkOf(t, withLogin)
	members := []string{"distributor", "ingester", "frontend", "querier", "compactor"}
	for from := range cluster.pods {
		reached := cluster.reached(from)
		for _, member := range members {
			for _, port := range []string{member + ":9096", member + ":7946"} {
				if got := slices.Contains(reached, port); got != slices.Contains(members, from) {
					t.Errorf("%s reaches %s: %v", from, port, got)
				}
			}
		}
	}
	for _, tt := range []struct {
		*network
		from, needs string
	}{
		{cluster, "gateway", "distributor:4317 distributor:4318 frontend:3200 frontend:16686 gateway:8081"},
		{cluster, "verify", "distributor:4317 frontend:3200"},
		{networkOf(t, withLogin+"mode: single"), "verify", "single:4317 single:3200"},
	} {
		for port := range strings.FieldsSeq(tt.needs) {
			if !slices.Contains(tt.reached(tt.from), port) {
				t.Errorf("%s does not reach %s", tt.from, port)
			}
		}
	}
}

func TestPublishingWithoutLoginIsAskedForByName(t *testing.T) {
	t.Parallel()
	service := func(spec string) string {
		return "extraObjects: [{kind: Service, metadata: {name: own}, spec: {selector: {app.kubernetes.io/instance: traces}, " + spec + "}}]\n"
	}
	route := func(to string) string {
		return `extraObjects: ["kind: ConfigMap\n---\nkind: GRPCRoute\nspec: {rules: [{backendRefs: [{name: {{ .Release.Name }}-clew-` + to + `}]}]}"]`
	}
	// The value is the component whose publishWithoutLogin the values need.
	for values, needs := range map[string]string{
		withBucket + "ingress: {enabled: true, host: a.example.com}":                                   "frontend",
		withBucket + "httpRoute: {enabled: true, parentRefs: [{}]}":                                    "frontend",
		withBucket + "route: {enabled: true}":                                                          "frontend",
		withBucket + "distributor: {service: {type: NodePort}}":                                        "distributor",
		withBucket + "frontend: {service: {type: ClusterIP}}":                                          "",
		withLogin + "ingress: {enabled: true, host: a.example.com}":                                    "",
		withLogin + "frontend: {service: {type: LoadBalancer}}":                                        "frontend",
		withLogin + route("distributor"):                                                               "distributor",
		withLogin + route("gateway"):                                                                   "",
		withLogin + service("ports: [{port: 3200}]"):                                                   "",
		withLogin + service("type: NodePort, ports: [{port: 3200}]"):                                   "frontend",
		withLogin + service("externalIPs: [192.0.2.1], ports: [{port: 80, targetPort: otlp-http}]"):    "distributor",
		withLogin + service("type: LoadBalancer, ports: [{port: 8080}]") + "mode: single":              "",
		withLogin + "frontend: {sidecars: [{name: a, ports: [{containerPort: 16686, hostPort: 80}]}]}": "frontend",
		withLogin + "frontend: {sidecars: [{name: a, ports: [{containerPort: 4180, hostPort: 80}]}]}":  "",
	} {
		err := refusal(t, values)
		if (err == nil) != (needs == "") || err != nil && !strings.Contains(err.Error(), needs+".publishWithoutLogin=true") {
			t.Errorf("%s\nhelm says %v", values, err)
		}
		if needs == "" {
			continue
		}
		parsed, _ := chartutil.ReadValues([]byte(values)) // refusal has read them
		asked := chartutil.MergeTables(parsed, map[string]any{needs: map[string]any{"publishWithoutLogin": true}})
		if _, _, err := render(load(t), asked); err != nil {
			t.Errorf("%s\nwith publishWithoutLogin, helm says %v", values, err)
		}
	}
}

func TestBrowsersMayUseThePublishedHosts(t *testing.T) {
	t.Parallel()
	objects := renderFile(t, `{mode: single, frontend: {publishWithoutLogin: true}, config: {allowed_hosts: [own.example.com]},
  ingress: {enabled: true, host: a.example.com}, route: {enabled: true, host: b.example.com},
  httpRoute: {enabled: true, parentRefs: [{}], hostnames: [c.example.com, d.example.com]}}`)
	const want = "allowed_hosts: - own.example.com - a.example.com - c.example.com - d.example.com - b.example.com "
	if got := strings.Join(strings.Fields(strings.Join(objects, "")), " "); !strings.Contains(got, want) {
		t.Errorf("no %q in %s", want, got)
	}
}

// upgrade is a way to render the chart with the gateway.
type upgrade struct {
	name, values string
	isUpgrade    bool
	cluster      live // nil: lookup finds nothing
	kinds        bool // the capabilities come from a cluster
	reuse        bool // the defaults are those of 0.6.0
	policy       bool
	says         string
}

var (
	unguarded = live{"Service traces-clew-members": "kind: Service"}
	guarded   = live{"Service traces-clew-members": "kind: Service", "NetworkPolicy traces-clew-gateway": "kind: NetworkPolicy"}
)

const (
	policyOn  = "networkPolicy: {enabled: true}"
	policyOff = "networkPolicy: {enabled: false}"
	cutsOff   = "would cut off"
)

var upgrades = []upgrade{
	{name: "helm install", cluster: live{}, kinds: true, policy: true},
	{name: "its next upgrade", isUpgrade: true, cluster: guarded, kinds: true, policy: true},
	{name: "an upgrade without a policy", isUpgrade: true, cluster: unguarded, kinds: true, says: cutsOff},
	{name: "the same with true", values: policyOn, isUpgrade: true, cluster: unguarded, kinds: true, policy: true},
	{name: "the same with false", values: policyOff, isUpgrade: true, cluster: unguarded, kinds: true},
	{name: "helm install over manifests", cluster: unguarded, kinds: true, says: cutsOff},
	{name: "--reuse-values", isUpgrade: true, cluster: unguarded, kinds: true, reuse: true, says: "--reset-then-reuse-values"},
	{name: "--reuse-values with true", values: policyOn, isUpgrade: true, cluster: unguarded, kinds: true, reuse: true, policy: true},
	{name: "helm template", policy: true},
	{name: "helm template --is-upgrade", isUpgrade: true, says: cutsOff},
	{name: "Argo CD", kinds: true, says: cutsOff},
	{name: "Argo CD with true", values: policyOn, kinds: true, policy: true},
}

func (u *upgrade) render(t *testing.T) (map[string]string, error) {
	t.Helper()
	values, err := chartutil.ReadValues([]byte(withLogin + u.values))
	if err != nil {
		t.Fatal(err)
	}
	c := load(t)
	if u.reuse {
		c.Values["networkPolicy"] = map[string]any{"enabled": false, "clients": []any{}, "senders": []any{}, "monitoring": []any{}}
	}
	options := release
	options.IsUpgrade = u.isUpgrade
	options.IsInstall = !u.isUpgrade
	capabilities := chartutil.DefaultCapabilities.Copy()
	if u.kinds {
		capabilities.APIVersions = chartutil.VersionSet{"v1", "v1/Service"}
	}
	all, err := chartutil.ToRenderValues(c, values, options, capabilities)
	if err != nil {
		t.Fatal(err)
	}
	if u.cluster == nil {
		return engine.Render(c, all)
	}
	return engine.RenderWithClientProvider(c, all, u.cluster)
}

func TestUpgradeCutsNobodyOffInSilence(t *testing.T) {
	t.Parallel()
	for _, u := range upgrades {
		files, err := u.render(t)
		if (err == nil) != (u.says == "") || err != nil && !strings.Contains(err.Error(), u.says) {
			t.Errorf("%s: helm says %v, want %q", u.name, err, u.says)
		}
		if got := strings.Contains(files["clew/templates/networkpolicies.yaml"], "kind: NetworkPolicy"); got != u.policy {
			t.Errorf("%s: has a policy: %v", u.name, got)
		}
	}
}
