# Public headers. daos_version.h is made from the versions below: of the client interface, and of
# the release of DAOS that it belongs to.
version_parts = api_version.split('.')
version_h = configure_file(
  input: 'daos_version.h.in',
  output: 'daos_version.h',
  configuration: {
    'API_MAJOR': '2',
    'API_MINOR': '8',
    'API_FIX': '0',
    'PKG_MAJOR': version_parts[0],
    'PKG_MINOR': version_parts[1],
    'PKG_FIX': version_parts[2],
  })

public_headers = {
  '': ['daos.h', 'daos_api.h', 'daos_array.h', 'daos_cont.h', 'daos_errno.h', 'daos_event.h',
       'daos_fs.h', 'daos_fs_sys.h', 'daos_kv.h', 'daos_mgmt.h', 'daos_obj.h',
       'daos_obj_class.h', 'daos_pipeline.h', 'daos_pool.h', 'daos_prop.h', 'daos_s3.h',
       'daos_security.h', 'daos_task.h', 'daos_types.h', 'daos_uns.h'],
  'cart': ['api.h', 'iv.h', 'swim.h', 'types.h'],
  'daos': ['cmd_parser.h', 'common.h', 'debug.h', 'dtx.h', 'profile.h', 'tse.h'],
  'gurt': ['atomic.h', 'common.h', 'debug.h', 'debug_setup.h', 'dlog.h', 'fault_inject.h',
           'hash.h', 'heap.h', 'list.h', 'slab.h', 'telemetry_common.h',
           'telemetry_consumer.h', 'types.h'],
}
# Compiled alone like the others, but not installed.
own_headers = ['gurt/telemetry_producer.h']

install_headers(version_h)
all_headers = ['daos_version.h'] + own_headers
foreach dir, names : public_headers
  foreach name : names
    install_headers(dir / name, subdir: dir)
    all_headers += dir == '' ? name : dir / name
  endforeach
endforeach

if not get_option('tests')
  subdir_done()
endif

# Each header is compiled as the first and only one of a file, as C23 and, where there is a compiler,
# as C++23. Programs may be older, so all together are also compiled as C11 and C++11.
have_cpp = add_languages('cpp', native: false, required: false)
alone_c = []
alone_cpp = []
together = []
foreach name : all_headers
  unit = name.underscorify()
  together += ['-include', name]
  alone_c += configure_file(input: 'alone.c.in', output: 'alone_' + unit + '.c',
    configuration: {'HEADER': name, 'UNIT': unit})
  alone_cpp += configure_file(input: 'alone.c.in', output: 'alone_' + unit + '.cc',
    configuration: {'HEADER': name, 'UNIT': unit})
endforeach
compiled_alone = [static_library('headers_alone', alone_c, 'test_abi.c', 'test_signatures.c',
  include_directories: inc, build_by_default: true)]
# The project's -std overrides the option c_std, so these name theirs in c_args.
compiled_alone += static_library('headers_c11', alone_c[0], c_args: ['-std=gnu11'] + together,
  include_directories: inc, build_by_default: true)
# The headers of the client interface need no extension of ISO C. The others use types of POSIX.
strict_args = ['-std=c11', '-U_GNU_SOURCE']
foreach name : public_headers['']
  strict_args += ['-include', name]
endforeach
compiled_alone += static_library('headers_strict_c11', alone_c[0], c_args: strict_args,
  include_directories: inc, build_by_default: true)
if have_cpp
  cpp_args = ['-Wno-unused-parameter', '-Wno-missing-field-initializers']
  compiled_alone += static_library('headers_alone_cpp', alone_cpp, cpp_args: cpp_args + ['-std=gnu++23'],
    include_directories: inc, build_by_default: true)
  compiled_alone += static_library('headers_cpp11', alone_cpp[0], cpp_args: cpp_args + ['-std=gnu++11'] + together,
    include_directories: inc, build_by_default: true)
endif

test('headers',
  executable('test_headers', 'test_headers.c', 'test_own_names.c',
    include_directories: inc,
    dependencies: [cmocka_dep, dependency('uuid')]),
  depends: compiled_alone, suite: 'include')
