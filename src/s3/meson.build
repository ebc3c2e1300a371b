daos_s3 = executable('daos_s3', 'main.c',
  'files/buckets.c', 'files/empty.c', 'files/listing.c', 'files/objects.c', 'files/paths.c', 'files/staging.c', 'files/symlinks.c', 'files/uploads.c', 'files/users.c',
  'http/auth.c', 'http/body.c', 'http/certificate.c', 'http/faults.c', 'http/metrics.c', 'http/reply.c', 'http/server.c',
  'ops/bucket.c', 'ops/cors.c', 'ops/delete.c', 'ops/get.c', 'ops/list.c', 'ops/metadata.c', 'ops/multipart.c', 'ops/put.c', 'ops/route.c',
  c_args: cold_args,
  dependencies: [s3_wire_dep, s3_keys_dep, client_cmdline_dep, client_metrics_dep, web_dep, libdfs_dep, daos_common_dep,
    dependency('gnutls'), dependency('libmicrohttpd'), dependency('uuid')],
  install: true, install_rpath: bin_rpath)
