package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestFurtherSeeds(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("RERUN_DIR", dir)
	t.Setenv("CLEW_SEED", "")
	output, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	stdout := os.Stdout
	os.Stdout = output
	defer func() { os.Stdout = stdout }()

	measured := filepath.Join(dir, "measured.json")
	if err := run([]string{"-to", measured, "--", "-vet=off", "-count=1", "-o=" + filepath.Join(dir, "seeded.test"), "./testdata/seeded"}); err != nil {
		t.Fatal(err)
	}
	results, err := recorded(measured)
	if err != nil || len(results) != 1 || len(results[0].Seeded) != 2 {
		t.Fatalf("want one package with two seeded tests, got %+v, %v", results, err)
	}
	// The test sets the durations, so that a busy machine cannot change them.
	results[0].Seeded[0].Seconds, results[0].Seeded[1].Seconds = 1.9, 2
	file := filepath.Join(dir, "results.json")
	if err := record(file, results[0]); err != nil {
		t.Fatal(err)
	}

	if err := run([]string{"-seeds", file}); err != nil {
		t.Fatal(err)
	}
	for test, want := range map[string]int{"TestQuick": 1 + 40, "TestSlow": 1 + 5, "TestUnseeded": 1} {
		text, _ := os.ReadFile(filepath.Join(dir, test))
		seeds := strings.Fields(string(text))
		runs := len(seeds)
		slices.Sort(seeds)
		if different := len(slices.Compact(seeds)); runs != want || different != want {
			t.Errorf("%s ran %d times with %d seeds, want %d", test, runs, different, want)
		}
	}

	t.Setenv("CLEW_SEED", "1000")
	err = run([]string{"-seeds", file})
	said, _ := os.ReadFile(output.Name())
	if err == nil || !strings.Contains(string(said), "CLEW_SEED=7001021 reproduces") {
		t.Errorf("a failure must end in an error, and print its seed: %v\n%s", err, said)
	}
	if err := run([]string{"-seeds"}); err == nil {
		t.Error("a campaign without tests has passed")
	}
}
