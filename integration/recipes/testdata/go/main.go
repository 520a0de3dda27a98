// Shop splits bills, and stores them.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	provider, err := startTracing(ctx)
	if err != nil {
		return err
	}
	pool, err := openPool(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer pool.Close()

	mux := http.NewServeMux()
	mux.HandleFunc("GET /split/{people}", split)
	mux.HandleFunc("GET /admin", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	mux.HandleFunc("POST /bills/{id}", func(w http.ResponseWriter, r *http.Request) {
		if _, err := pool.Exec(r.Context(), `INSERT INTO "Bill" VALUES ($1, 1)`, r.PathValue("id")); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	server := &http.Server{Addr: os.Getenv("SHOP_ADDRESS"), Handler: traced(mux)}
	context.AfterFunc(ctx, func() { server.Close() })
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return provider.Shutdown(context.Background())
}

// split fails for 0 people.
func split(w http.ResponseWriter, r *http.Request) {
	people, _ := strconv.Atoi(r.PathValue("people"))
	if people == 0 {
		http.Error(w, "nobody pays", http.StatusInternalServerError)
		return
	}
	fmt.Fprintln(w, 60/people)
}
