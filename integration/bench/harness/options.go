package harness

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
)

// Options is the command line.
type Options struct {
	Run      *regexp.Regexp
	Rows     *regexp.Regexp // nil: all
	Spans    int64
	Runs     int
	Queries  int
	Seed     uint64
	Out      string
	Binary   string
	Against  string
	Peer     string
	Rounds   int
	Blocks   int
	Dir      string
	CacheDir string
	Keep     bool
	Settings []string
	List     bool
	Data     string
	DataSize int64 // spans in a part's data; 0 if -spans is not set
}

// ParseFlags reads and checks the command line.
func ParseFlags(args []string, stderr io.Writer) (*Options, error) {
	o := &Options{Run: regexp.MustCompile("")}
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Usage = func() {
		fmt.Fprintf(stderr, "usage: bench [flags]\n\nBenchmark clew, and print the results and their targets as a Markdown table.\nFlags:\n")
		f.PrintDefaults()
	}
	f.Func("run", "measure only the figures whose name matches this `regexp` (see -list)", func(s string) (err error) {
		o.Run, err = regexp.Compile(s)
		return err
	})
	f.Func("rows", "in the tables of pages, week, scale and billion, measure only the rows whose name matches this `regexp`, and those that continue them", func(s string) (err error) {
		o.Rows, err = regexp.Compile(s)
		return err
	})
	f.Int64Var(&o.Spans, "spans", 1_000_000, "spans of a write run; searches use 4 times as many, and WAL replay 2.5 times")
	f.IntVar(&o.Runs, "runs", 3, "number of write runs; the table reports their median")
	f.IntVar(&o.Queries, "queries", 40, "minimum number of queries of each kind")
	f.Uint64Var(&o.Seed, "seed", 1, "seed of the generated traffic")
	f.StringVar(&o.Out, "out", "", "also write the table to this `file`")
	f.StringVar(&o.Binary, "clew", "", "measure this `binary` instead of building ./cmd/clew")
	f.StringVar(&o.Against, "against", "", "in ingest, findings, pages, week, peer and in the tables of scale and billion, also measure this other `binary`, and print the ratio of the CPU times")
	f.StringVar(&o.Peer, "peer", "", "in peer, the `binary` of VictoriaTraces to compare with")
	f.IntVar(&o.Blocks, "blocks", 0, "in billion, generate only this many of the oldest blocks, and query those (default: all)")
	f.IntVar(&o.Rounds, "rounds", 3, "with -against or -peer, how often to run each table; the table reports the medians")
	f.StringVar(&o.Dir, "dir", "", "`folder` on the disk to measure (default: the system's temporary directory)")
	f.StringVar(&o.CacheDir, "stocks", "build/bench", "`folder` that caches generated blocks between runs; remove it to free disk space")
	f.StringVar(&o.Data, "data", "", "`folder` in which a long benchmark creates or reuses its data, which is kept (see -list)")
	f.BoolVar(&o.Keep, "keep", false, "keep data and the servers' logs")
	f.BoolVar(&o.List, "list", false, "list the figures and stop")
	f.Func("set", "`key=value` of the server's configuration; repeatable", func(s string) error {
		o.Settings = append(o.Settings, s)
		return nil
	})
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	f.Visit(func(set *flag.Flag) {
		if set.Name == "spans" {
			o.DataSize = o.Spans
		}
	})
	switch {
	case f.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q", f.Arg(0))
	case o.Spans < 1000 || o.Runs < 1 || o.Queries < 1 || o.Rounds < 1:
		return nil, errors.New("-spans must be at least 1000, -runs, -rounds and -queries at least 1")
	}
	return o, nil
}
