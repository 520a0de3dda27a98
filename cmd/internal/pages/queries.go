package pages

import (
	"net/http"
	"strconv"
	"time"

	"github.com/clewtrace/clew/cmd/internal/status"
)

func (p *Process) queriesPage(*http.Request) (*status.View, error) {
	list := p.Queries.List()
	table := &status.Table{Columns: []string{"ID", "Tenant", "API", "Query", "Running for"}}
	for _, q := range list {
		table.Rows = append(table.Rows, []status.Cell{
			status.Code(strconv.FormatUint(q.ID, 10)), status.Code(string(q.Tenant)), status.Text(q.API), status.Code(q.Query),
			status.Text(time.Since(q.Began).Round(time.Millisecond).String()),
		})
	}
	return &status.View{Data: list, Sections: []status.Section{{Table: table}}}, nil
}
