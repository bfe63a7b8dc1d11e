# Prints benchmark results that compare two programs. Source this file; don't run it.
# shellcheck shell=bash

have jq || apt_install jq

runs=${RUNS:-3}
[[ $runs =~ ^[1-9][0-9]*$ ]] || die "RUNS=$runs: must be a positive number, such as 3"

# print_table TITLE FIRST SECOND: prints the medians, ranges and ratios for two files with one JSON object per run. Each
# line of the input has the path of a value, such as "join.per_s", and its label.
print_table() {
  printf '\n| %s | %s | %s | ratio |\n|---|--:|--:|--:|\n' "$1" "$(basename "$2" .json)" "$(basename "$3" .json)"
  jq -Rr --slurpfile first "$2" --slurpfile second "$3" '
    def rounded: if . >= 100 then round else . * 100 | round / 100 end;
    def median: (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
    def cell: if .[0] == null then "missing" else "\(median | rounded) (\(first | rounded) to \(last | rounded))" end;
    def ratio: if all(.[0] != null) and (.[1] | median) > 0 then (.[0] | median) / (.[1] | median) | rounded else "" end;
    capture("(?<path>\\S+) +(?<name>.*)") as $row
    | [$first, $second | map(getpath($row.path / ".")) | sort]
    | select(any(last != null))
    | "| \($row.name) | \(.[0] | cell) | \(.[1] | cell) | \(ratio) |"'
}
