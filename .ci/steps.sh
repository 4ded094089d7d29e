# shellcheck shell=bash
# Selects and runs the steps of a plan, and prints a summary. Sourced by .ci/run.
# `set -e` has no effect inside a step, so a function that is used as one must return its failures.

reports=$PWD/.tmp/ci
names=()
selected=()
summary=()
failed=()
background=()
is_listing=false
current=
skipped_code=77

# Usage: run_plan FUNCTION  Calls it twice: to learn the names of its steps, and to run them.
run_plan() {
  is_listing=true "$1"
  if "$is_list"; then printf '%s\n' "${names[@]}" && return; fi
  select_steps
  rm -rf "$reports"
  mkdir -p "$reports"
  trap finish EXIT
  trap 'exit 130' INT TERM
  "$1"
  [ "${#failed[@]}" -eq 0 ]
}

select_steps() {
  local name has_begun=false
  for name in $from $only; do
    [[ " ${names[*]} " == *" $name "* ]] && continue
    echo "this run has no step \"$name\"; choose from: ${names[*]}" >&2
    exit 2
  done
  for name in "${names[@]}"; do
    if [ "$name" = "${from:-$name}" ]; then has_begun=true; fi
    if "$has_begun" && [[ " ${only:-$name} " == *" $name "* ]]; then selected+=("$name"); fi
  done
}
is_selected() {
  [[ " ${selected[*]:-} " == *" $1 "* ]]
}

# Usage: step NAME COMMAND…  A failure ends an ordinary run. A release run continues.
step() {
  if "$is_listing"; then
    names+=("$1")
  elif is_selected "$1"; then
    run_step "$@" || "$is_release" || exit 1
  fi
}

# Usage: always NAME COMMAND…  A step that every selection includes. A failure ends any run.
always() {
  "$is_listing" || run_step "$@" || exit 1
}

run_step() {
  local at=$SECONDS code=0 verdict=passed
  current=$1
  printf '\n== %s\n' "$current"
  # tools/checks/failed-tests.ts writes the files with this prefix.
  STEP_REPORT=$reports/$current "${@:2}" || code=$?
  case $code in
    0) ;;
    "$skipped_code") verdict=skipped ;;
    *) verdict=FAILED && failed+=("$current") ;;
  esac
  local line="$verdict: $current ($((SECONDS - at)) s)"
  echo "$line"
  summary+=("$line")
  current=
  [ "$verdict" != FAILED ]
}

note_skip() {
  echo "skipped: $1"
  echo "$1" >> "$STEP_REPORT.skipped"
}
skip_step() {
  note_skip "$1"
  return "$skipped_code"
}

# Usage: start_early NAME COMMAND…  Starts the work of `step NAME await NAME` in the background.
start_early() {
  if is_selected "$1"; then in_background "$@"; fi
}
in_background() {
  if "$is_listing"; then return; fi
  # Job control gives the command a process group, so that `finish` can stop its workers too.
  set -m
  STEP_REPORT=$reports/$1 "${@:2}" < /dev/null > "$reports/$1.log" 2>&1 &
  set +m
  printf -v "${1}_pid" %s $!
  background+=("${1}_pid")
}
await() {
  local pid=${1}_pid code=0
  wait "${!pid}" || code=$?
  unset "$pid"
  cat "$reports/$1.log"
  return "$code"
}
stop_groups() {
  local pid
  for pid in "$@"; do kill -- "-$pid" 2> /dev/null || true; done
}

finish() {
  local code=$? name
  # An interrupted apt-get would leave packages half installed.
  if [ -n "${debian_pid:-}" ]; then await debian || true; fi
  for name in server_pid ${background[@]+"${background[@]}"}; do stop_groups ${!name:-}; done
  if compgen -G "$reports/*.skipped" > /dev/null; then
    printf '\n== skipped or left out\n'
    (cd "$reports" && grep -H . -- *.skipped) | sed 's/^\([^:]*\)\.skipped:/   \1: /' || true
  fi
  printf '\n== summary\n'
  printf '   %s\n' ${summary[@]+"${summary[@]}"} ${current:+"interrupted: $current"}
  for name in ${failed[@]+"${failed[@]}"}; do
    if [ -f "$reports/$name.failed" ]; then head -n 10 "$reports/$name.failed" | sed "s/^/     $name: /"; fi
  done
  if [ "$code" -ne 0 ]; then
    echo "   FAILED after $SECONDS s, with SEED=$SEED"
  elif [ "${#selected[@]}" -lt "${#names[@]}" ]; then
    echo "   the selected steps passed in $SECONDS s; $((${#names[@]} - ${#selected[@]})) others did not run"
  else
    echo "   all passed in $SECONDS s on Node $(node --version)"
  fi
  exit "$code"
}
