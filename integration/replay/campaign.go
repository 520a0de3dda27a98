package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/lab/replay"
	"github.com/clewtrace/clew/internal/plural"
)

// maxTimes keeps the spans of a drill within the memory.
const maxTimes = 20

func (c *command) defineCampaignFlags(flags *flag.FlagSet) {
	kinds, _ := replay.Kinds() // it fails only for an unknown name
	groups := []string{replay.Faults, replay.DeadGateways, replay.Hangs, replay.HarmlessOnes, replay.AbsenceLimits}
	flags.BoolVar(&c.all, "all", false, "print the scores of all kinds of generated events, and of the folders")
	flags.Func("kinds", fmt.Sprintf("generate only these `kinds`, separated by commas: %v, or their groups %v", kinds, groups), c.addKinds)
	flags.Func("seeds", "with --all: generate each kind with this `number` of seeds, from --seed on; 0 leaves only the folders (default 1)", c.setSeeds)
	flags.Func("times", "with --all or --kinds: generate this `multiple` of the usual traffic; repeatable (default 1, and with --all also 5)", c.addTimes)
}

func isOfCampaign(flagName string) bool {
	return slices.Contains([]string{"all", "kinds", "seeds", "times"}, flagName)
}

func (c *command) addKinds(text string) error {
	kinds, err := replay.Kinds(strings.Split(text, ",")...)
	c.campaign.Kinds = append(c.campaign.Kinds, kinds...)
	return err
}

func (c *command) setSeeds(text string) (err error) {
	c.campaign.Seeds, err = strconv.Atoi(text)
	if err != nil || c.campaign.Seeds < 0 {
		return errors.New("want a whole number, 0 or more")
	}
	return nil
}

func (c *command) addTimes(text string) error {
	times, err := strconv.Atoi(text)
	if err != nil || times < 1 || times > maxTimes {
		return fmt.Errorf("want a whole number from 1 to %d", maxTimes)
	}
	c.campaign.Times = append(c.campaign.Times, times)
	return nil
}

// runCampaign prints the scores, or else each report, and exits.
func (c *command) runCampaign(t *testing.T) {
	c.campaign.Seed = cmp.Or(c.traffic.Seed, 1)
	if c.all {
		c.printScores(t)
		os.Exit(0)
	}
	if len(c.campaign.Times) == 0 {
		c.campaign.Times = []int{1}
	}
	flaws := 0
	c.campaign.Run(t, func(_ replay.Trial, report *replay.Report) {
		exitAfter(c.print(report))
		flaws += len(report.LostPages) + len(report.Contradictions)
	})
	os.Exit(min(flaws, 1))
}

func (c *command) printScores(t *testing.T) {
	if len(c.campaign.Times) == 0 {
		c.campaign.Times = []int{1, 5}
	}
	scores := &replay.Scores{Rows: []*replay.Row{}}
	for _, folder := range c.folders { // first, so that a wrong name costs no time
		recording, err := replay.Read(folder)
		exitAfter(err)
		scores.Add(replay.Trial{Kind: folder}, replay.Run(t, recording, replay.Options{SkipTitles: true}))
	}
	c.campaign.Run(t, scores.Add)
	exitAfter(c.print(scores))
	printCost(plural.Of(c.campaign.Seeds, "seed") + " and " + plural.Of(len(c.folders), "folder"))
}
