package breakdown

import (
	"net/url"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/engine/call"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
)

func TestStagesOfAnotherEnvironment(t *testing.T) {
	l := newLab(t)
	id := l.trace(0, at("root", "", 0, 20))
	l.Next.Join(testspans.Span{Trace: id, ID: spanID("pool"), Parent: spanID("root"), Name: "pg-pool.connect", Start: l.start, Duration: time.Millisecond,
		Resource: testspans.Attributes{"service.name": "store", "deployment.environment.name": "shared"}})
	l.Push("a", false)
	ctx, err := frontend.SelectEnvironment(l.Context(), url.Values{frontend.EnvironmentParam: {"<none>"}})
	if err != nil {
		t.Fatal(err)
	}
	req := l.request(`{ name = "root" }`)
	req.AllEnvironments = frontend.AllEnvironments
	a, err := Compute(ctx, frontend.InEnvironment(call.To(l.Querier)), "a", req)
	if err != nil {
		t.Fatal(err)
	}
	if !byPath(a)["root > pg-pool.connect"].IsStage {
		t.Errorf("got %+v", a.Nodes)
	}
}
