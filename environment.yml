# The compiler and the libraries for a build without root, except libraft: see docs/setup/install.md.
name: daos
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gcc=16
  - binutils
  - meson
  - ninja
  - pkg-config
  - python
  - expat
  - gnutls
  - isa-l
  - jansson
  - libcurl
  - libfuse
  - libhwloc
  - libmicrohttpd
  - liburing
  - libuuid
  - openssl
  - protobuf-c
  - util-linux
  - xxhash
  - yaml
  # The pkg-config files of libcurl and hwloc name these.
  - libxml2-devel
  - zlib
  # For building libraft.
  - autoconf
  - automake
  - libtool
  - make
