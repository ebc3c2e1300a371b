name: new seeds

# ./check.sh has fixed seeds, so a change never fails it by chance. This searches for new failures.
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install git, without which the checkout has no history
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install GCC 16 and CMake 4.4
        run: tools/install-toolchain.sh
      - run: mkdir -p build/traces && TMPDIR=$PWD/build/traces ./check.sh --long 3h --only storms
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: |
            build/*.log
            build/quick/test-logs
            build/traces/*.trace
