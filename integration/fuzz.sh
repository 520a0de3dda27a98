#!/bin/sh
# Runs each fuzzer for $1, a count such as 1000x or a time; two packages side by side.
# Without an argument it names the packages that have fuzzers.
# With FUZZSHORT it does without what guides a fuzzer to new code: that has every package
# compiled anew, and a short run has no use for it. Inputs that earlier runs found are left
# aside then: there may be more of them than it has executions, and nothing new would be tried.
# With FUZZNOTES, a file of cmd/internal/rerun, a fuzzer that failed does not end the run: how
# each went is added there, and one that found no input runs again, up to twice.
set -eu
kept=$PWD/build/fuzzers # by make test; what is up to date there is not linked again
fuzz() { # a fuzzer of a package
  if [ -n "${FUZZSHORT:-}" ]; then
    cd "$1" && "$kept/${1##*/}.test" -test.timeout 10m -test.run '^$' -test.fuzz "^$2\$" -test.fuzztime "$3" -test.fuzzminimizetime 1s -test.fuzzcachedir "$tmp/found"
  else
    "${GO:-go}" test -vet=off "$1" -run '^$' -fuzz "^$2\$" -fuzztime "$3" -fuzzminimizetime 1s
  fi
}
note() { # a fuzzer of a package, and its result
  [ -z "${FUZZNOTES:-}" ] || printf '{"Package":"%s","Alone":"%s",%s}\n' "$1" "$2" "$3" >>"$FUZZNOTES"
}
package() {
  tmp=$(mktemp -d)
  trap 'rm -rf "$tmp"' EXIT
  for name in $(grep -ohE '^func Fuzz[A-Za-z0-9_]*' "$1"/*_test.go | cut -c6-); do
    left=2
    until (fuzz "$1" "$name" "$2") >"$tmp/said" 2>&1; do
      cat "$tmp/said"
      [ -n "${FUZZNOTES:-}" ] || exit 1
      if [ "$left" = 0 ] || grep -q 'Failing input written to' "$tmp/said"; then
        note "$1" "$name" "\"Failed\":[{\"Test\":\"$name\",\"Fault\":true}]"
        continue 2
      fi
      note "$1" "$name" "\"Failed\":[{\"Test\":\"$name\"}]"
      left=$((left - 1))
    done
    execs=$(grep -oE 'execs: [0-9]+' "$tmp/said" | tail -n 1)
    [ -n "$execs" ] || { cat "$tmp/said"; echo "$name tried nothing new: raise FUZZTIME"; exit 1; }
    note "$1" "$name" '"Passed":1'
    echo "fuzz $1 $name: $execs"
  done
}
packages() {
  grep -rlE '^func Fuzz' --include='*_test.go' . | sed 's,/[^/]*$,,' | sort -u
}
case $# in
0) packages ;;
1)
  # shellcheck disable=SC2046 # a list of words
  [ -z "${FUZZSHORT:-}" ] || "${GO:-go}" test -vet=off -c -o "$kept/" $(packages)
  packages | xargs -P 2 -I {} "$0" {} "$1"
  ;;
*) package "$@" ;;
esac
