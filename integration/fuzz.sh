#!/bin/sh
# Runs each fuzzer for $1, which is a count such as 1000x or a duration. Two packages run in
# parallel.
#
# FUZZSHORT turns off coverage guidance, which needs every package recompiled and does not help a
# short run. It also ignores the inputs that earlier runs cached: replaying them could use up all
# executions, so that no new input would be tried. One worker mutates from a fixed seed, so that
# every machine tries the same inputs.
#
# FUZZNOTES names a results file of cmd/internal/rerun. If it is set, each result is appended there
# and a failed fuzzer does not stop the run.
set -eu
kept=$PWD/build/fuzzers # test binaries that are up to date are not linked again
fuzz() { # PACKAGE FUZZER FUZZTIME
  if [ -n "${FUZZSHORT:-}" ]; then
    cd "$1" && GODEBUG=fuzzseed=1 "$kept/${1##*/}.test" -test.parallel 1 -test.timeout 10m -test.run '^$' -test.fuzz "^$2\$" -test.fuzztime "$3" -test.fuzzminimizetime 1s -test.fuzzcachedir "$tmp/found"
  else
    "${GO:-go}" test -vet=off "$1" -run '^$' -fuzz "^$2\$" -fuzztime "$3" -fuzzminimizetime 1s
  fi
}
note() { # PACKAGE FUZZER RESULT
  [ -z "${FUZZNOTES:-}" ] || printf '{"Package":"%s","Alone":"%s",%s}\n' "$1" "$2" "$3" >>"$FUZZNOTES"
}
package() {
  tmp=$(mktemp -d)
  trap 'rm -rf "$tmp"' EXIT
  for name in $(grep -ohE '^func Fuzz[A-Za-z0-9_]*' "$1"/*_test.go | cut -c6-); do
    if ! (fuzz "$1" "$name" "$2") >"$tmp/said" 2>&1; then
      cat "$tmp/said"
      [ -n "${FUZZNOTES:-}" ] || exit 1
      note "$1" "$name" "\"Failed\":[{\"Test\":\"$name\"}]"
      continue
    fi
    execs=$(grep -oE 'execs: [0-9]+' "$tmp/said" | tail -n 1)
    [ -n "$execs" ] || { cat "$tmp/said"; echo "$name tried no new input: raise FUZZTIME"; exit 1; }
    note "$1" "$name" '"Passed":1'
    echo "fuzz $1 $name: $execs"
  done
}
packages() {
  grep -rlE '^func Fuzz' --exclude-dir=testdata --include='*_test.go' . | sed 's,/[^/]*$,,' | sort -u
}
case $# in
0) echo "Usage: integration/fuzz.sh FUZZTIME" >&2; exit 2 ;;
1)
  # shellcheck disable=SC2046 # a list of words
  [ -z "${FUZZSHORT:-}" ] || "${GO:-go}" test -vet=off -c -o "$kept/" $(packages)
  packages | xargs -P 2 -I {} "$0" {} "$1"
  ;;
*) package "$@" ;;
esac
