package main

import (
	"net/http"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
)

// clewAPI answers what the web app and language models ask.
func (p *process) clewAPI(q frontend.FullQuerier, o frontend.Options) http.Handler {
	return clewapi.New(p.c.Frontend, q, o)
}
