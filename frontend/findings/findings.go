// Package findings says what is wrong, since when, and what the affected calls share.
package findings
