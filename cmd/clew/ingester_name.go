package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/vfs"
)

// soleIngester is the default name of the ingester of a process without a ring.
const soleIngester = "ingester-0"

// ingesterName is the name that the ingester gets if its data directory is new.
func ingesterName(c *config.Config) (string, error) {
	if c.Ring.Enabled {
		return c.Ring.MemberName()
	}
	return cmp.Or(c.Ring.Name, soleIngester), nil
}

// resolveIngesterName makes the ring announce the name that is stored in the data directory.
// Without ring.name the process adopts it, so a new host name is harmless. A ring.name that
// differs is refused, because it may mean that the wrong disk is mounted.
//
// It must run before any part reads ring.name.
func (p *process) resolveIngesterName(context.Context) error {
	if !p.c.Ring.Enabled {
		return nil // the ingester takes the stored name, and nobody else needs it
	}
	stored, err := ingester.StoredName(vfs.ReadOnly{}, p.c.IngesterDir())
	if err != nil || stored == "" {
		return err
	}
	if p.c.Ring.Name != "" {
		return checkIngesterName(p.c, stored)
	}
	if host, err := p.c.Ring.MemberName(); err != nil || host != stored {
		p.log.Info("ring.name is not set: using the ingester name stored in the data directory instead of the host name", "name", stored, "host", host)
		p.c.Ring.Name = stored
	}
	return nil
}

// checkIngesterName fails if the ring would announce another name than the stored one.
func checkIngesterName(c *config.Config, stored string) error {
	name, err := c.Ring.MemberName()
	if err != nil || name == stored {
		return err
	}
	return c.Named("ring.name", fmt.Errorf("ring.name: the data directory %s belongs to ingester %q, not %q. Set ring.name=%s or leave it empty, or mount the data directory of %q. "+
		"To rename the ingester, start it as %q, POST /ring/prepare-shutdown, stop it and delete %s. If the data directory is a copy of another ingester's, only delete that folder",
		c.DataDir, stored, name, stored, name, stored, c.IngesterDir()))
}
