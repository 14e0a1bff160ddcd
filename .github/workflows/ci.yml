# .github/workflows/ci.yml - runs .ci/run in Debian with gcc 16, on a machine that GitHub hosts.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: gcc:16
      # Tests make namespaces and mounts, wait until orphans are reaped, and open thousands of sockets.
      options: --privileged --init --shm-size=1g --ulimit nofile=65536:65536
    steps:
      # Without git, the checkout is an archive with no history. .ci/run installs the other packages.
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git procps
          git config --system --add safe.directory '*'

      # These settings change the host, which GitHub discards after the job.
      - name: Use Debian's kernel settings
        run: |
          sysctl -e -w kernel.apparmor_restrict_unprivileged_userns=0 # namespaces of an ordinary user
          sysctl -e -w kernel.yama.ptrace_scope=0                     # gdb attaches to a node
          sysctl -e -w kernel.core_pattern=core                       # tests read core files
          sysctl -e -w kernel.core_uses_pid=0
          sysctl -e -w vm.mmap_rnd_bits=28                            # sanitizers can fail with more

      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests compare the tree with earlier commits
          persist-credentials: false

      - uses: actions/setup-node@v5
        with:
          node-version-file: .node-version

      - name: Install CMake
        run: |
          apt-get install -y --no-install-recommends pipx
          PIPX_BIN_DIR=/usr/local/bin pipx install 'cmake==4.4.*'

      - run: .ci/run
