// Command replay feeds a recording or generated traffic to Clew's background detection, its record of incidents and
// its notifier, on a virtual clock. It prints what the receivers were told. integration/lab/replay does the work.
package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/integration/lab/replay"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/harmless"
	"github.com/clewtrace/clew/internal/terminal"
)

const usage = `Usage: go run ./integration/replay [flags] FOLDER
       go run ./integration/replay [flags] --seed N
       go run ./integration/replay [--json] --all [--seeds N] [--kinds KINDS] [FOLDER...]
       go run ./integration/replay [--json] --kinds KINDS [--seed N] [--times N]

Feeds a recording, or generated traffic, to Clew at the times of its arrival, on a virtual clock. Clew has its default
configuration, with notifications to two webhooks: "chat" gets every alert, and "pager" the critical ones.

For each fault it prints the messages, their delay and blame, and the incident as finally stored. Then it prints the
needless alerts, the lost pages, the titles that contradict the breakdown on their page, and the totals. It exits
with 1 if a page was lost or a title is contradicted, and with 2 after wrong input.

--all prints only a table of scores, for each kind of generated event and for each folder, and exits with 0.
Without --all, --kinds prints the whole report of each kind.

` + replay.FolderFormat + `

Flags:
`

// The schedule of random faults: each lasts for faultLength, and one begins every faultLength + faultPause.
const (
	calmTime    = 15 * time.Minute
	faultLength = 3 * time.Minute
	faultPause  = 2 * time.Minute
	// resolveTime follows the last fault, so that its incident is resolved.
	resolveTime = 8 * time.Minute
)

type command struct {
	folders []string
	asJSON  bool
	options replay.Options

	changes    []harmless.Change
	changeSeed uint64

	traffic replay.Traffic
	faults  []loadgen.Fault
	calm    bool

	// all asks for the scores of the campaign and the folders.
	all      bool
	campaign replay.Campaign
}

func main() {
	c, err := parse(os.Args[1:])
	exitAfter(err)
	if c.all || len(c.campaign.Kinds) > 0 {
		inTest(c.runCampaign)
	}
	recording, err := c.recording()
	exitAfter(err)
	recording, err = recording.With(cmp.Or(c.changeSeed, c.traffic.Seed, 1), c.changes...)
	exitAfter(err)
	inTest(func(t *testing.T) {
		report := replay.Run(t, recording, c.options)
		exitAfter(c.print(report))
		printCost(fmt.Sprintf("%.0f minutes of traffic", report.End.Sub(report.Start).Minutes()))
		os.Exit(min(len(report.LostPages)+len(report.Contradictions), 1))
	})
}

// inTest calls run as a test, because only a test can have a virtual clock. run must exit, or "PASS" is printed.
func inTest(run func(*testing.T)) {
	exitAfter(flag.CommandLine.Parse(nil)) // or package testing would parse the arguments
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: "replay", F: run}}, nil, nil)
}

func exitAfter(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "replay:", err)
		os.Exit(2)
	}
}

func parse(args []string) (*command, error) {
	c := &command{traffic: replay.NewTraffic(0, time.Hour), campaign: replay.Campaign{Seeds: 1}}
	flags := flag.NewFlagSet("replay", flag.ExitOnError)
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), usage)
		flags.PrintDefaults()
	}
	flags.BoolVar(&c.asJSON, "json", false, "print the report as JSON")
	flags.DurationVar(&c.options.Lead, "lead", 0, "start Clew this long before the traffic, up to 1m, which moves its rounds within their minute")
	flags.Func("change", fmt.Sprint("add harmless `changes` to the traffic, separated by commas: ", harmless.Changes), c.addChanges)
	flags.Uint64Var(&c.changeSeed, "change-seed", 0, "choose the services and times of the changes from this seed (default: --seed, or 1)")
	flags.Uint64Var(&c.traffic.Seed, "seed", 0, "generate traffic from this seed (1 or more), with a random fault every 5 minutes after the first 15")
	flags.DurationVar(&c.traffic.Length, "length", c.traffic.Length, "with --seed: the length of the traffic")
	flags.Float64Var(&c.traffic.SpansPerSecond, "rate", c.traffic.SpansPerSecond, "with --seed: spans a second")
	flags.StringVar((*string)(&c.traffic.Fleet), "fleet", string(c.traffic.Fleet), "with --seed: small-shop, shop or mesh")
	flags.BoolVar(&c.traffic.Logs, "logs", false, "with --seed: add log records")
	flags.BoolVar(&c.calm, "calm", false, "with --seed: no random faults")
	flags.Func("fault", "with --seed: a `fault` instead of the random ones, timed from the start, as in 'down service=cart from=15m until=18m'; repeatable", c.addFault)
	c.defineCampaignFlags(flags)

	for len(args) > 0 { // flags may also follow the folder
		if err := flags.Parse(args); err != nil {
			return nil, err
		}
		args = flags.Args()
		if len(args) > 0 {
			c.folders = append(c.folders, args[0])
			args = args[1:]
		}
	}
	var given []string
	flags.Visit(func(f *flag.Flag) { given = append(given, f.Name) })
	isAmong := func(names ...string) bool {
		return !slices.ContainsFunc(given, func(name string) bool { return !slices.Contains(names, name) })
	}
	switch {
	case c.all && isAmong("all", "json", "seed", "seeds", "kinds", "times"):
	case len(c.campaign.Kinds) > 0 && len(c.folders) == 0 && isAmong("json", "seed", "kinds", "times"):
	case slices.ContainsFunc(given, isOfCampaign):
		return nil, errors.New("--all goes only with --seed, --seeds, --kinds, --times and folders, and --kinds only with --seed and --times; see --help")
	case c.options.Lead < 0 || c.options.Lead > time.Minute:
		return nil, errors.New("--lead must lie between 0s and 1m")
	case len(c.folders) == 1 && isAmong("json", "lead", "change", "change-seed"):
	case len(c.folders) > 0 || c.traffic.Seed == 0:
		return nil, errors.New("give the folder of one recording, or --seed and the flags for generated traffic, or --all; see --help")
	}
	return c, nil
}

func (c *command) addFault(text string) error {
	f, err := loadgen.ParseFault(text, c.traffic.Origin)
	c.faults = append(c.faults, f)
	return err
}

func (c *command) addChanges(text string) error {
	changes, err := harmless.Parse(text)
	c.changes = append(c.changes, changes...)
	return err
}

func (c *command) recording() (*replay.Recording, error) {
	if c.traffic.Seed == 0 {
		return replay.Read(c.folders[0])
	}
	if c.calm || len(c.faults) > 0 {
		return c.traffic.Record(c.faults...)
	}
	n := int((c.traffic.Length - calmTime - resolveTime) / (faultLength + faultPause))
	if n < 1 {
		return nil, fmt.Errorf("random faults need a --length of at least %v; or give --fault or --calm", calmTime+faultLength+faultPause+resolveTime)
	}
	return c.traffic.Record(c.traffic.RandomFaults(n, calmTime, faultLength, faultPause)...)
}

func (c *command) print(result fmt.Stringer) error {
	if !c.asJSON {
		_, err := fmt.Print(result)
		return err
	}
	out := json.NewEncoder(terminal.JSON(os.Stdout))
	out.SetIndent("", "  ")
	return out.Encode(result)
}

// printCost writes to stderr, because the cost differs between two runs.
func printCost(of string) {
	if cpu, err := host.CPU(os.Getpid()); err == nil {
		fmt.Fprintf(os.Stderr, "%s took %.0f s of CPU time\n", of, cpu.Seconds())
	}
}
