package jaegerapi

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// archiveTrace handles the request of the button in Jaeger's UI. The parameters by and reason are Clew's.
func (a *api) archiveTrace(w http.ResponseWriter, r *http.Request) error {
	id, _, err := byID(r)
	if err != nil {
		return err
	}
	v := r.URL.Query()
	by := cmp.Or(frontend.ParseAccount(r.Header.Get(tenant.AccountHeader)).User, v.Get("by"))
	c, err := a.fe.Archive(r.Context(), frontend.TenantOf(r), id, by, v.Get("reason"))
	if err != nil {
		return err
	}
	e := beginEnvelope(w, &c)
	e.strings(nil)
	e.endEnvelope(0, incompleteErrors(&c))
	return nil
}

func (c *call) archiveV2() error {
	if !c.fe.HasArchive() {
		return frontend.ErrNoArchive
	}
	var m api_v2.ArchiveTraceRequest
	if err := c.unmarshal(&m); err != nil {
		return err
	}
	if m.TraceID == (model.TraceID{}) {
		return frontend.BadParam("trace_id", "is required")
	}
	var id trace.ID
	if _, err := m.TraceID.MarshalTo(id[:]); err != nil {
		return err
	}
	account := frontend.ParseAccount(strings.Join(metadata.ValueFromIncomingContext(c.ctx, strings.ToLower(tenant.AccountHeader)), ""))
	on, err := c.fe.Archive(c.ctx, c.tenant, id, account.User, "")
	if err != nil {
		return err
	}
	return c.reply(&api_v2.ArchiveTraceResponse{}, &on)
}
