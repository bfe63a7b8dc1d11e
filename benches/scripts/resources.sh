# The modes of tools/bench that measure where memory and CPU time go: idle, ephemeral and profile.
# shellcheck shell=bash disable=SC2154

prepare_idle() { check_variable IDLE '[1-9][0-9]*' 'a positive number of seconds, such as 60'; }

measure_idle() {
  local replica idle=${IDLE:-660} warm_up=45 before=()
  fresh_cluster
  [ -z "${NODES:-}" ] || swarm -c "$(config 1)" --user 1 --nodes "$NODES" --until connect --idle "$((warm_up + idle))s" &
  say "warming up for $warm_up s, and then measuring for $idle s"
  sleep "$warm_up"
  for replica in $(seq "$replicas"); do before[replica]=$(counters "$(pid "$replica")"); done
  sleep "$idle"
  [ -z "${NODES:-}" ] || kill -0 $! 2>/dev/null || die "the simulated nodes exited early: see the errors above"

  echo "| replica | resident, MiB | of which heap and stacks | peak, MiB | threads | wake-ups per second | CPU, % | MiB written per day |"
  echo "|---|--:|--:|--:|--:|--:|--:|--:|"
  for replica in $(seq "$replicas"); do
    printf '| %s ' "$replica" "$(memory "$replica" VmRSS)" "$(memory "$replica" RssAnon)" "$(memory "$replica" VmHWM)"
    echo "${before[replica]} $(counters "$(pid "$replica")")" | awk -v idle="$idle" '{
      printf "| %d | %.0f | %.2f | %.1f |\n", $5, ($6 - $2) / idle, ($7 - $3) / idle, ($8 - $4) / 1048576 * 86400 / idle }'
  done
}

# counters PID: prints its live threads, their wake-ups, CPU time in hundredths of a second, and bytes written to disk.
counters() {
  awk '/^voluntary_ctxt_switches/ { threads++; sum += $2 } END { printf "%d %d ", threads, sum }' "/proc/$1"/task/*/status
  sed 's/.*) //' "/proc/$1/stat" | awk '{ printf "%d ", $12 + $13 }'
  awk '/^write_bytes/ { print $2 }' "/proc/$1/io"
}

prepare_ephemeral() { :; }

measure_ephemeral() {
  local nodes=${NODES:-6000} wait=${WAIT:-300} fifth
  fresh_cluster
  say "$nodes nodes register, connect and log out, and then the replicas are idle for $wait s"
  sleep $((wait < 45 ? wait : 45))
  echo "| anonymous memory, MiB |$(seq -s '' -f ' replica %g |' "$replicas")"
  echo "|---|$(for _ in $(seq "$replicas"); do printf -- '--:|'; done)"
  print_memory before
  swarm -c "$(config 1)" --user 1 --nodes "$nodes" --until connect --settle 0s --wait 10m
  jq -e '.join.failed == 0' "$work/swarm.json" >/dev/null || die "some nodes could not register"
  cli nodes list -o json | jq -e 'length == 0' >/dev/null || die "some nodes are still registered"
  print_memory "after the last logout"
  for fifth in {1..5}; do
    sleep $((wait * fifth / 5 - wait * (fifth - 1) / 5))
    print_memory "$((wait * fifth / 5)) s later"
  done
}

# print_memory LABEL: prints a row with each replica's anonymous memory.
print_memory() {
  local replica
  echo "| $1 |$(for replica in $(seq "$replicas"); do printf ' %s |' "$(memory "$replica" RssAnon)"; done)"
}

# profile COMMAND...: the kernel and cryptography approximate the lower bound of a benchmark, because the protocol dictates
# most of that work.
profile() {
  local before frequency=199
  have "${1:-}" || die "command \"${1:-}\" not found. To sample for ten seconds, use: tools/bench profile sleep 10"
  have perf || die "perf is missing. On Debian, install the linux-perf package."
  [ "$(id -u)" -eq 0 ] || die "sampling all processes needs root. Try again with sudo."
  create_work_directory
  # A replica may exit or start during the command.
  before=$(all_replicas)
  perf record -q --all-cpus --no-buildid -e cpu-clock -F "$frequency" -o "$work/samples" -- "$@"
  perf script -i "$work/samples" -F pid,ip,sym | awk -v frequency="$frequency" -v replicas=" $before $(all_replicas) " '
    function kind() {
      if ($2 ~ /^ffff............$/) return "kernel"
      if (/chacha20|poly1305|[Xx]25519|graviola|blake2s|aesni|ghash|ring_core|mlkem|keccak/) return "cryptography"
      if (/ (ZSTD|HUF|FSE|HIST|LZ4)_/) return "compression"
      if (/ _?mi_|memmove|memcpy/) return "allocation and copies"
      return "other"
    }
    # PID 0 is the idle task.
    $1 != 0 {
      is_replica = index(replicas, " " $1 " ") > 0
      samples[kind(), is_replica]++
      samples["total", is_replica]++
    }
    END {
      print "| CPU time, s | Replicas | Others |\n|---|--:|--:|"
      count = split("kernel,cryptography,compression,allocation and copies,other,total", kinds, ",")
      for (i = 1; i <= count; i++)
        printf "| %s | %.1f | %.1f |\n", kinds[i], samples[kinds[i], 1] / frequency, samples[kinds[i], 0] / frequency
    }'
}

all_replicas() { pgrep -d " " -f " serve -c " || true; }
