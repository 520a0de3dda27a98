package spans

import (
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// offlineFlags are the flags of the commands that read one tenant's spans straight from the store.
type offlineFlags struct {
	config         config.Flags
	within         sharedflags.Range
	tenant, memory string
}

const minOfflineMemory setting.Bytes = 128 << 20

func (o *offlineFlags) register(f *pflag.FlagSet) {
	f.StringVar(&o.tenant, "tenant", "", "the tenant; needed if the store has several")
	o.within.Register(f, "only spans that start then or later", "only spans that start earlier")
	sharedflags.Since(f, "now")
	f.StringVar(&o.memory, "max-memory", "1GiB", "memory limit of the command; at least "+minOfflineMemory.String())
	o.config.RegisterOffline(f)
}

// read calls do with a reader of the tenant. The reader gets half of the memory. do may use spare bytes, and
// the garbage collector needs the rest.
func (o *offlineFlags) read(cmd *cobra.Command, do func(c *config.Config, r *offline.Reader, spare int) error) error {
	limit, err := setting.ParseBytes(o.memory)
	if err != nil || limit < minOfflineMemory {
		return fmt.Errorf("--max-memory %.40q: want a size of at least %s", o.memory, minOfflineMemory)
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(min(int64(limit), debug.SetMemoryLimit(-1))))
	c, err := o.config.Load(cmd.Flags())
	if err != nil {
		return err
	}
	store, err := stores.OpenReadOnly(&c.Storage, c.DataDir)
	if err != nil {
		return err
	}
	defer store.Close()
	r, err := offline.Open(cmd.Context(), store, offline.Options{Tenant: o.tenant, Limits: c.Limits, Memory: limit / 2, MemoryFlag: "--max-memory"})
	if err != nil {
		return err
	}
	defer r.Close()
	return do(c, r, int(limit/8))
}
