package main

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/alertmanager"
)

// buildNotifier sends the alerts of rules and findings to Alertmanagers and receivers.
func (p *process) buildNotifier(context.Context) error {
	cfg := p.c.RulerConfig()
	client, err := alertmanager.New(cfg.Alertmanager)
	if err != nil {
		return fmt.Errorf("ruler.alertmanager.%w", err)
	}
	p.atEnd(func() error { client.Close(); return nil })
	p.notifications, err = notify.New(notify.Options{
		Alertmanagers: cfg.Alertmanager.URLs, Poster: client, File: cfg.ReceiversFile, Reload: cfg.Reload,
		Store: p.store, StoreProblem: func() error { return p.storeProblem("mutes") }, Clock: p.clock, DataDir: p.c.DataDir,
		UIOf: cfg.UIOf, Multitenancy: p.c.Multitenancy, TenantNames: cfg.TenantNames, ExternalLabels: cfg.ExternalLabels, Logger: p.component("notify"), Registerer: p.reg,
	})
	if err != nil || !p.notifications.Configured() {
		return err
	}
	if p.bucket != nil { // not a duty, because those wait for a bucket that is down at the start
		p.background(func(ctx context.Context) error { p.notifications.WatchStore(ctx, p.health.Outage); return nil })
	}
	if cfg.ReceiversFile == "" {
		return nil
	}
	return p.runDuty("ruler.receivers_file", p.notifications.Run)
}

// addOutboxToPlaces lets deletions reach the notifications. Their place comes after those of their sources, which
// could otherwise put deleted text back.
func (p *process) addOutboxToPlaces(context.Context) error {
	if p.store != nil {
		p.places.Erase.Add("notifications", p.notifications.Purge)
	}
	return nil
}
