package main

import "context"

// buildRemoteWrite sends metrics out of spans to the targets of tenants.
func (p *process) buildRemoteWrite(context.Context) error { return nil }

// checkRemoteWriteFiles reads the file of targets.
func (c *config) checkRemoteWriteFiles() error { return nil }
