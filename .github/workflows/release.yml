name: release

on:
  release:
    types: [published]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
      - name: The quickstart must work in Debian 13
        run: git config --global safe.directory '*' && tests/install/run.sh debian13
      - run: tools/build-packages.sh --archive
      - name: Build the wheel for the archive in /opt/daos
        run: |
          apt-get install -y --no-install-recommends python3-pip python3-setuptools python3-wheel
          mkdir /opt/daos && tar -xf build/packages/*.tar.gz -C /opt/daos --strip-components=1
          DAOS_PREFIX=/opt/daos python3 -m pip wheel --no-index --no-build-isolation -w build/packages src/client/pydaos
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            build/packages/*.tar.gz
            build/packages/*.whl

  attach:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: gh release upload --clobber "$TAG" ./*.tar.gz ./*.whl
        env:
          TAG: ${{ github.event.release.tag_name }}
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
