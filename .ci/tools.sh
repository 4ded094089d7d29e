# shellcheck shell=bash
# Installs the programs that tests need. Sourced by .ci/run.

# Some tests need tools that npm does not install. Without them, the test reports that it is skipped.
interop_packages=(python3-grpcio python3-protobuf protobuf-compiler protobuf-compiler-grpc nghttp2-client)
has_interop_tools() {
  /usr/bin/python3 -c "import grpc, google.protobuf" 2> /dev/null &&
    command -v protoc > /dev/null && command -v grpc_python_plugin > /dev/null &&
    command -v nghttp > /dev/null
}
browser_packages=(chromium fonts-dejavu-core)
has_browser() {
  command -v chromium > /dev/null || command -v chromium-browser > /dev/null ||
    command -v google-chrome > /dev/null
}
# strace makes a node's system calls fail or hang.
has_tracer() {
  command -v strace > /dev/null
}
has_zsh() {
  command -v zsh > /dev/null
}
# etcd, to compare responses with, and programs that use it.
etcd_packages=(etcd-server etcd-client python3-etcd3 python3-etcd patroni postgresql)
has_etcd_programs() {
  command -v etcd > /dev/null && command -v etcdctl > /dev/null && command -v patroni > /dev/null &&
    /usr/bin/python3 -c "import etcd3" 2> /dev/null && compgen -G "/usr/lib/postgresql/*/bin" > /dev/null
}
# Reverse proxies, to run clients through.
has_proxies() {
  PATH=$PATH:/usr/sbin command -v nginx > /dev/null && PATH=$PATH:/usr/sbin command -v haproxy > /dev/null
}
# BullMQ's own store, to compare the BullMQ backend with.
has_redis() {
  command -v valkey-server > /dev/null || command -v redis-server > /dev/null
}
has_prometheus() {
  command -v prometheus > /dev/null && command -v promtool > /dev/null
}
# Spin turns the model of data directories into a C program.
has_spin() {
  command -v spin > /dev/null && command -v gcc > /dev/null
}
has_go_grpc() {
  [ -d /usr/share/gocode/src/google.golang.org/grpc ] && [ -d /usr/share/gocode/src/google.golang.org/protobuf ]
}
# Usage: tools_for PURPOSE CHECK PACKAGE…  Installs the packages if CHECK fails.
tools_for() {
  local what=$1 is_there=$2
  shift 2
  if "$is_there"; then
    echo "the tools for $what are there"
  elif [ "$(id -u)" -ne 0 ] || ! command -v apt-get > /dev/null; then
    note_skip "$what: needs $*, and root with apt-get to get them"
  elif ! install_debian "$@" || ! "$is_there"; then
    note_skip "$what: apt-get cannot install $*"
  fi
}
install_debian() {
  export DEBIAN_FRONTEND=noninteractive
  # Tests start their own servers. This policy keeps a package from starting its service.
  local policy=/usr/sbin/policy-rc.d is_ours=false code=0
  if [ ! -e "$policy" ]; then
    printf '#!/bin/sh\nexit 101\n' > "$policy" && chmod +x "$policy" && is_ours=true
  fi
  timeout 120 apt-get -qq update > /dev/null &&
    timeout 240 apt-get -qq install -y --no-install-recommends "$@" > /dev/null || code=$?
  if "$is_ours"; then rm -f "$policy"; fi
  return "$code"
}

# etcd 3.6, the reference of the differential tests. Go caches the modules and the build.
etcd_reference() {
  if ! command -v go > /dev/null; then
    note_skip "the comparison with etcd 3.6: needs go"
  elif ! timeout 180 go mod download -C tools/checks/interop/etcd-server; then
    note_skip "the comparison with etcd 3.6: cannot download its Go modules"
  else
    npm run etcd-reference
  fi
}

# Usage: from_conda PURPOSE PROGRAM PACKAGE  Installs a missing program into .tmp/PROGRAM/bin.
from_conda() {
  local what=$1 program=$2 package=$3
  if command -v "$program" > /dev/null || [ -x ".tmp/$program/bin/$program" ]; then
    echo "$program is there"
  elif ! command -v micromamba > /dev/null; then
    note_skip "$what: needs $program, or micromamba to get it"
  elif ! timeout 240 micromamba create -q -y -p "$PWD/.tmp/$program" -c conda-forge "$package" > /dev/null; then
    note_skip "$what: micromamba cannot install $package"
  fi
}

# DBOS, to compare steps with. Its Postgres comes with the programs for etcd.
dbos() {
  if [ -d bench/peers/node_modules/@dbos-inc/dbos-sdk ]; then
    echo "DBOS is there"
  elif ! timeout 120 npm install --prefix bench/peers --ignore-scripts --no-audit --no-fund; then
    note_skip "the comparison with DBOS: npm cannot install it"
  fi
}

debian_tools() {
  tools_for "interop with Python and nghttp2" has_interop_tools "${interop_packages[@]}"
  tools_for "disk faults" has_tracer strace
  tools_for "the console in a browser" has_browser "${browser_packages[@]}"
  tools_for "programs for etcd" has_etcd_programs "${etcd_packages[@]}"
  tools_for "clients behind nginx and HAProxy" has_proxies nginx haproxy
  tools_for "the comparison with BullMQ on Redis" has_redis redis-server
  tools_for "the alerts for jobs" has_prometheus prometheus
  tools_for "the model of data directories" has_spin spin gcc libc6-dev
  tools_for "the README in zsh" has_zsh zsh
  tools_for "interop with Go" has_go_grpc golang-google-grpc-dev golang-google-protobuf-dev
}
install_tools() {
  await debian && etcd_reference && dbos && from_conda "backups to a real S3 server" minio minio-server
}

# Usage: with_program PROGRAM COMMAND…  Skips the command if the program is missing.
with_program() {
  command -v "$1" > /dev/null || skip_step "needs $1" || return
  "${@:2}"
}

lint_workflow() {
  from_conda "the check of the workflow" actionlint actionlint
  PATH=$PATH:$PWD/.tmp/actionlint/bin with_program actionlint actionlint .github/workflows/*.yml
}
