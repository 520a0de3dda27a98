package main

import (
	"fmt"
	"maps"
	"slices"
)

// newFindings returns the findings of the working tree that the commit did not have, or all of them if the
// commit is empty. It compares findings instead of reading a diff, so a line may move to any file, and git's
// settings for diffs have no effect.
func newFindings(dir, commit string) ([]finding, error) {
	before, now, err := sources(dir, commit)
	if err != nil {
		return nil, err
	}
	var old, current []finding
	for name, source := range before {
		if now[name] != source {
			// An old file that does not parse excuses no line.
			findings, _ := check(name, source)
			old = append(old, findings...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if now[name] == before[name] {
			continue
		}
		findings, err := check(name, now[name])
		if err != nil {
			return nil, fmt.Errorf("%w: correct the syntax, and run again", err)
		}
		current = append(current, findings...)
	}
	return withoutOld(current, old), nil
}

// withoutOld removes one finding of the same text for each old one, so a copy of an old line is new.
// It pairs those that stayed in their function or file first, so that the copy remains and not the original.
func withoutOld(current, old []finding) []finding {
	for _, key := range []func(finding) [4]string{
		func(f finding) [4]string { return [4]string{f.rule, f.text, f.function, f.file} },
		func(f finding) [4]string { return [4]string{f.rule, f.text, f.function} },
		func(f finding) [4]string { return [4]string{f.rule, f.text, f.file} },
		func(f finding) [4]string { return [4]string{f.rule, f.text} },
	} {
		unpaired := subtract(current, old, key)
		old = subtract(old, current, key)
		current = unpaired
	}
	return current
}

// subtract returns the list without one finding of the same key for each of the others.
func subtract(list, others []finding, key func(finding) [4]string) []finding {
	counts := map[[4]string]int{}
	for _, f := range others {
		counts[key(f)]++
	}
	var rest []finding
	for _, f := range list {
		counts[key(f)]--
		if counts[key(f)] < 0 {
			rest = append(rest, f)
		}
	}
	return rest
}
