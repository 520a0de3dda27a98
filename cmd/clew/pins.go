package main

import (
	"bytes"
	"net/http"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/manifest"
)

// pins returns a handler that adds or drops the pin named in the request path.
func (o *ops) pins(change func(name string) manifest.Op) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := strict.OnlyParams(r); err != nil && r.Method == http.MethodDelete {
			http.Error(w, err.Error()+": it removes the pin of all tenants", http.StatusBadRequest)
			return
		}
		var out bytes.Buffer
		ids, err := o.manifests.TenantsAndCompanions(r.Context())
		if err == nil {
			err = inspect.Pin(r.Context(), &out, o.manifests, ids, change(r.PathValue("name")))
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Write(out.Bytes())
	})
}

func addPin(name string) manifest.Op  { return manifest.AddPin{Name: name} }
func dropPin(name string) manifest.Op { return manifest.DropPin{Name: name} }
