package main

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/clewtrace/clew/cmd/internal/status"
)

func (o *ops) queriesPage(*http.Request) (*status.View, error) {
	list := o.queries.List()
	table := &status.Table{Columns: []string{"ID", "Tenant", "API", "Query", "Running for"}}
	for _, q := range list {
		table.Rows = append(table.Rows, []status.Cell{
			status.Code(strconv.FormatUint(q.ID, 10)), status.Code(string(q.Tenant)), status.Text(q.API), status.Code(q.Query),
			status.Text(time.Since(q.Began).Round(time.Millisecond).String()),
		})
	}
	return &status.View{Data: list, Sections: []status.Section{{Table: table}}}, nil
}

// cancelQuery cancels the query named by the parameter id.
func (o *ops) cancelQuery(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 1<<10)
	id, err := strconv.ParseUint(r.FormValue("id"), 10, 64)
	if err != nil {
		http.Error(w, "parameter id: want the number of a query, as listed at GET /status/queries", http.StatusBadRequest)
		return
	}
	if !o.queries.Cancel(id) {
		http.Error(w, fmt.Sprintf("no query %d runs", id), http.StatusNotFound)
		return
	}
	o.log.Info("query canceled", "id", id, "client", r.RemoteAddr)
	fmt.Fprintf(w, "query %d is canceled\n", id)
}
