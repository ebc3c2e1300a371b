executable('daos_s3', 'main.c',
  'files/buckets.c', 'files/listing.c', 'files/objects.c', 'files/paths.c', 'files/staging.c', 'files/uploads.c',
  'http/auth.c', 'http/body.c', 'http/faults.c', 'http/metrics.c', 'http/reply.c', 'http/server.c',
  'ops/bucket.c', 'ops/delete.c', 'ops/get.c', 'ops/list.c', 'ops/metadata.c', 'ops/multipart.c', 'ops/put.c', 'ops/route.c',
  dependencies: [s3_wire_dep, s3_keys_dep, client_cmdline_dep, libdfs_dep, dependency('libmicrohttpd'), dependency('uuid')],
  install: true, install_rpath: '$ORIGIN/../lib64')
