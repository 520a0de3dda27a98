package clewapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

func servedIn(namespace, service string) spans.Span {
	return spans.Span{Service: service, Namespace: namespace, Name: "serve", Kind: serverKind}
}

// listed returns the services of some namespaces with their calls.
func (l *rolesLab) listed(namespaces string) (lines []string) {
	for _, row := range askRoles[servicesAnswer](l, "services", teamParam, namespaces).Services {
		lines = append(lines, fmt.Sprint(row.Name, " ", row.Now.Calls))
	}
	slices.Sort(lines)
	return lines
}

func TestNamespacesSelectServices(t *testing.T) {
	l := newRolesLab(t)
	for second := 590; second < 593; second++ {
		l.chain(second, true, servedIn("front", "web"), servedIn("money", "pay"), servedIn("money", `web "(2`))
	}
	l.chain(0, true, servedIn("test", "pay"))
	l.chain(-300, false, servedIn("front", "silent"))
	l.chain(-5*3600, false, servedIn("attic", "gone"))
	l.chain(0, true, servedIn("", "bare"))
	l.chain(0, true, sidecar("reviews", serverKind, "v1"))
	for _, namespace := range []string{"eu", "us, west", "us, west"} {
		cart := servedIn("", "cart")
		cart.Resource = spans.Attributes{"service.namespace": namespace}
		l.chain(0, true, cart)
	}
	l.PushOTLP("shop", l.Next.OTLP(), true)

	for namespaces, want := range map[string]string{
		"front":    "[silent 0 web 3], 3 errors",
		"money":    `[pay 4 web "(2 3], 7 errors`,
		"test":     "[pay 4], 4 errors", // with all its spans, although it is busier elsewhere
		"shop":     "[reviews 1], 1 errors",
		"eu,test":  "[cart 1 pay 4], 5 errors",
		"us, west": "[cart 2], 2 errors",
		"fro":      "[], 0 errors",
	} {
		failed := askRoles[errorsAnswer](l, "errors", teamParam, namespaces).Spans
		l.want(namespaces, fmt.Sprintf("%v, %d errors", l.listed(namespaces), failed), want)
		l.follow(uint64(failed), 0, "group", "", teamParam, namespaces)
	}
	var edges []string
	for _, e := range askRoles[graphAnswer](l, "graph", teamParam, "test").Edges {
		edges = append(edges, e.From+">"+e.To)
	}
	l.want("edges", edges, `[pay>web "(2 user>pay web>pay]`)
	all := askRoles[namespacesAnswer](l, "namespaces", teamParam, "attic,money,eu")
	l.want("namespaces", all.Namespaces, "[attic eu front money shop test us, west]")
	l.want("hidden", all.HiddenServices, "[bare reviews silent web]")
	l.want("recent", askRoles[namespacesAnswer](l, "namespaces", "recent", "true").Namespaces, "[eu front money shop test us, west]")

	// This user may not read service.namespace there, not even from the cache.
	l.headers = append(l.headers, tenant.NamespacesHeader, "front")
	l.want("restricted", askRoles[namespacesAnswer](l, "namespaces").Namespaces, "[front money test]")
	l.want("restricted", l.listed("eu"), "[]")
}

func TestNamespacesAreSelectedBeforeServicesAreCut(t *testing.T) {
	l := newRolesLab(t)
	for i := range 2 * maxServices {
		l.chain(0, i == 0, servedIn("busy", fmt.Sprint("busy", i/2)))
	}
	l.chain(0, true, servedIn("quiet", "rare"))
	l.PushOTLP("shop", l.Next.OTLP(), false)
	l.want("among all", slices.Contains(l.listed(""), "rare 1"), "false")
	l.want("alone", l.listed("quiet"), "[rare 1]")
	l.want("errors of many services", askRoles[errorsAnswer](l, "errors", teamParam, "busy").Spans, "1")
}

func TestNamespacesAreSelectedBeforeFindingsAreCut(t *testing.T) {
	l := newRolesLab(t)
	for second := -600; second < 600; second += 5 {
		for i := range findings.MaxFindings {
			l.chain(second, second >= 240, servedIn("loud", fmt.Sprint("loud", i)))
		}
		l.chain(second, second >= 240 && second%10 == 0, servedIn("quiet", "rare"))
	}
	l.PushOTLP("shop", l.Next.OTLP(), false)
	all := ft.Get(l.api, fmt.Sprint("/api/clew/findings?causes=false&end=", comparedStart.Unix()+600), l.headers...)
	l.want("among all", strings.Contains(all.Body.String(), "rare"), "false")
	own := askRoles[findingsAnswer](l, "findings", teamParam, "quiet", "causes", "false")
	if len(own.Findings) != 1 || own.Findings[0].Service != "rare" || own.Hidden != findings.MaxFindings {
		t.Errorf("%+v", own)
	}
	if len(own.Elsewhere) != findings.MaxFindings || !strings.HasPrefix(own.Elsewhere[0].Service, "loud") {
		t.Errorf("the ongoing incidents of other teams: %+v", own.Elsewhere)
	}
}

func TestNamespacesAreCachedAndNotAwaited(t *testing.T) {
	lab.At(t, comparedStart.Add(10*time.Minute), func(t *testing.T) {
		l := newRolesLab(t)
		l.chain(0, true, servedIn("front", "web"), servedIn("money", "pay"))
		l.PushOTLP("shop", l.Next.OTLP(), false)
		var reads atomic.Int32
		hangs := false
		q := call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
			if r, ok := c.Request.(*rollups.Request); ok && len(r.Attributes) > 0 {
				reads.Add(1)
				if hangs {
					<-ctx.Done()
					return nil, ctx.Err()
				}
			}
			return call.To(l.Querier).Run(ctx, c)
		})
		l.api = New(frontend.DefaultConfig(), call.Methods{Runner: q}, frontend.Options{Multitenancy: true})
		l.listed("")
		l.want("reads without a namespace", reads.Load(), "0")
		l.listed("front")
		l.listed("money")
		l.want("reads for two namespaces", reads.Load(), "1")

		time.Sleep(time.Minute)
		hangs = true
		for _, route := range []string{"services", "errors"} {
			began := time.Now()
			body := ft.Get(l.api, fmt.Sprintf("/api/clew/%s?namespaces=front&start=%d&end=%d", route, comparedStart.Unix(), comparedStart.Unix()+600), l.headers...).Body.String()
			if time.Since(began) != namespacesWait || !strings.Contains(body, `"web"`) || !strings.Contains(body, "not all namespaces") {
				t.Errorf("after %v: %s", time.Since(began), body)
			}
		}
	})
}
