# shellcheck shell=bash
# Runs the server of `npm start` beside the tests. Sourced by .ci/run.

# Leaves `npm start` running, so that a test fails if it needs ./data or port 9081 for itself.
# If either is already taken, it is in the tests' way as it is, and the server gets another.
server_log=.tmp/npm-start.log
start_server() {
  local options=() deadline=$((SECONDS + 600))
  mkdir -p .tmp
  rm -rf .tmp/npm-start-data
  if [ -e data ] || [ -L data ]; then options+=(--data-dir .tmp/npm-start-data); fi
  if ! node --eval 'net.createServer().listen(9081, "127.0.0.1", process.exit)' 2> /dev/null; then
    options+=(--listen 127.0.0.1:0)
  fi
  : > "$server_log"
  set -m
  npm start -- ${options[@]+"${options[@]}"} < /dev/null >> "$server_log" 2>&1 &
  set +m
  server_pid=$!
  until grep -q '^ready:' "$server_log"; do
    kill -0 "$server_pid" 2> /dev/null || server_failed "exited before it was ready" || return
    [ "$SECONDS" -lt "$deadline" ] || server_failed "was not ready after 10 minutes" || return
    sleep 0.2
  done
  server_address=$(sed -n 's/^ready: listening on \([^,]*\),.*/\1/p' "$server_log")
  revision_before=$(server_revision) || server_failed "does not serve" || return
  cat "$server_log"
}
stop_server() {
  local revision deadline=$((SECONDS + 60))
  kill -0 "$server_pid" 2> /dev/null || server_failed "exited during the tests" || return
  revision=$(server_revision) || server_failed "no longer serves" || return
  [ "$revision" = "$revision_before" ] ||
    server_failed "went from revision $revision_before to $revision; give each test a node of its own" || return
  kill "$server_pid"
  # npm can exit before the node does.
  until grep -q '^closed cleanly' "$server_log"; do
    [ "$SECONDS" -lt "$deadline" ] || server_failed "did not close cleanly within 60 s" || return
    sleep 0.2
  done
  wait "$server_pid" || true
  unset server_pid
}
server_revision() {
  node lib/cli.cjs scan "" --json --endpoints "$server_address" |
    node --print 'JSON.parse(fs.readFileSync(0, "utf8")).revision.toString()' 2> /dev/null
}
server_failed() {
  cat "$server_log"
  echo "the server of npm start $1" | tee "$STEP_REPORT.failed" >&2
  return 1
}

# Follows the README in a new clone of HEAD, without CI's settings: `npm start`, and then `npm test`.
as_a_reader() (
  unset CI THOROUGH BEFORE_RELEASE SEED server_pid "${!D_ENGINE_@}"
  clone=$(mktemp -d) || exit
  trap 'stop_groups ${server_pid:-}; rm -rf "$clone"' EXIT
  git clone --quiet . "$clone" && cd "$clone" && start_server && npm test && stop_server
)
