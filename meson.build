project('daos', 'c',
  version: '11.0.0',
  license: 'Apache-2.0',
  meson_version: '>= 0.61.0',
  default_options: [
    'warning_level=2',
    'werror=true',
    'buildtype=release',
    'b_ndebug=false',
    'libdir=lib64', # where job scripts expect the libraries
    'default_library=static',
  ])

fs = import('fs')
cc = meson.get_compiler('c')

# clang builds the fuzzers, and the tests with ThreadSanitizer.
if cc.version().version_compare({'gcc': '< 16', 'clang': '< 22'}.get(cc.get_id(), '< 0'))
  error('@0@ @1@ is too old; use GCC 16, which tools/install-toolchain.sh installs'.format(cc.get_id(), cc.version()))
endif

# Programs and scripts find each other by their places below the prefix, so that an installation can be moved.
if fs.is_absolute(get_option('libdir'))
  error('--libdir must lie below the prefix')
endif
bin_rpath = '$ORIGIN/..' / get_option('libdir')
paths = {'bindir': get_option('prefix') / get_option('bindir'), 'libdir': get_option('libdir')}
foreach option, value : {'bindir': 'bin', 'datadir': 'share'}
  if get_option(option) != value
    error('--@0@ must be @1@, not @2@; choose the place with --prefix'.format(option, value, get_option(option)))
  endif
endforeach

python_pc = get_option('python_version') == '' ? 'python3' : 'python-' + get_option('python_version')

# The libraries by the option that needs them: pkg-config name, oldest version, Debian package, EL package.
libraries = {
  '': [
    ['expat', '2.2', 'libexpat1-dev', 'expat-devel'],
    ['fuse3', '3.10', 'libfuse3-dev', 'fuse3-devel'],
    ['gnutls', '3.7', 'libgnutls28-dev', 'gnutls-devel'],
    ['hwloc', '2.2', 'libhwloc-dev', 'hwloc-devel'],
    ['jansson', '2.13', 'libjansson-dev', 'jansson-devel'],
    ['libcrypto', '3.0', 'libssl-dev', 'openssl-devel'],
    ['libcurl', '7.76', 'libcurl4-openssl-dev', 'libcurl-devel'],
    ['libisal', '2.29', 'libisal-dev', 'isa-l-devel'],
    ['libmicrohttpd', '0.9.72', 'libmicrohttpd-dev', 'libmicrohttpd-devel'],
    ['libprotobuf-c', '1.3', 'libprotobuf-c-dev', 'protobuf-c-devel'],
    ['libxxhash', '0.8', 'libxxhash-dev', 'xxhash-devel'],
    ['uuid', '2.32', 'uuid-dev', 'libuuid-devel'],
    ['yaml-0.1', '0.1.7', 'libyaml-dev', 'libyaml-devel'],
  ],
  'server': [
    ['blkid', '2.32', 'libblkid-dev', 'libblkid-devel'],
    ['liburing', '0.7', 'liburing-dev', 'liburing-devel'],
    ['raft', '0.15', 'libraft-dev', 'raft-devel'],
  ],
  'python': [[python_pc, '3.9', 'python3-dev', 'python3-devel']],
  'tests': [['cmocka', '1.1', 'libcmocka-dev', 'libcmocka-devel']],
  'libfabric': [['libfabric', '1.15', 'libfabric-dev', 'libfabric-devel']],
  'verbs': [
    ['libibverbs', '1.8', 'libibverbs-dev', 'rdma-core-devel'],
    ['librdmacm', '1.2', 'librdmacm-dev', 'rdma-core-devel'],
  ],
}
# Everything that is missing or too old is named at once. A fabric that nobody asked for is left out instead.
lacking = []
have = {}
foreach option, rows : libraries
  is_fabric = option in ['libfabric', 'verbs']
  wanted = is_fabric ? not get_option(option).disabled() : option == '' or get_option(option)
  faults = []
  foreach row : wanted ? rows : []
    found = dependency(row[0], required: false, method: 'pkg-config')
    if not found.found()
      faults += '@0@ is missing (package @1@ or @2@)'.format(row[0], row[2], row[3])
    elif found.version() != 'unknown' and found.version().version_compare('< ' + row[1])
      faults += '@0@ is @1@, but must be @2@ or newer'.format(row[0], found.version(), row[1])
    endif
  endforeach
  have += {option: wanted and faults.length() == 0}
  if option == ''
    lacking += faults
    continue
  endif
  summary(option, have[option] ? 'yes' : '; '.join(['no'] + faults), section: 'Optional parts')
  if not is_fabric or get_option(option).enabled()
    off = is_fabric ? 'disabled' : 'false'
    foreach fault : faults
      lacking += '@0@; -D@1@=@2@ does without it'.format(fault, option, off)
    endforeach
  endif
endforeach
foreach program, package : {'protoc': 'protobuf-compiler', 'protoc-gen-c': 'protobuf-c-compiler'}
  if not find_program(program, required: false).found()
    lacking += '@0@ is missing (package @1@)'.format(program, package)
  endif
endforeach
# Both libraries can be built without a part that we use.
if have['server'] and not cc.has_function('raft_start', dependencies: dependency('raft'))
  lacking += 'libraft was built with --disable-v0; build it without that option'
endif
microhttpd = dependency('libmicrohttpd', required: false, method: 'pkg-config')
if microhttpd.found() and meson.can_run_host_binaries() and cc.run(
    '#include <microhttpd.h>\nint main(void) { return MHD_is_feature_supported(MHD_FEATURE_TLS) == MHD_YES ? 0 : 2; }',
    dependencies: microhttpd, name: 'libmicrohttpd has TLS').returncode() == 2
  lacking += 'libmicrohttpd was built without TLS; build it with --enable-https'
endif
if lacking.length() > 0
  error('\n  '.join(['install or update these and try again (see docs/setup/install.md):'] + lacking))
endif

# The release of DAOS whose interfaces and commands the product has. Programs and build systems test this number.
api_version = '2.8.0'

add_project_arguments(
  '-std=gnu23', # the option c_std knows this name only from meson 1.4 on
  '-D_GNU_SOURCE',
  '-DDAOS_VERSION_STR="@0@"'.format(api_version),
  # Lines for backtraces. Full debugging information, as with -Ddebug=true, adds a third to the time of a build.
  get_option('debug') ? '-g' : '-g1',
  '-fno-strict-aliasing',
  '-fno-omit-frame-pointer',
  '-fvisibility=hidden',
  '-Wno-unused-parameter',
  '-Wno-missing-field-initializers',
  '-Wno-sign-compare',
  '-Wshadow',
  '-Wstrict-prototypes',
  '-Wmissing-prototypes',
  language: 'c')

# The linker of conda-forge has other defaults than those of distributions. LD_LIBRARY_PATH must override the path that a program
# carries, and packages find their debugging symbols by the build ID.
add_project_link_arguments('-Wl,--enable-new-dtags,--build-id,--hash-style=gnu', language: 'c')

# Only gcc knows this one.
add_project_arguments(cc.get_supported_arguments('-Wno-format-truncation'), language: 'c')

# Without optimisation gcc takes every buffer whose address is passed as const for one that is read.
if get_option('optimization') == '0'
  add_project_arguments(cc.get_supported_arguments('-Wno-maybe-uninitialized'), language: 'c')
endif

# gcc clears and copies structs from about 80 bytes on with "rep stos" and "rep movs", which take 35 cycles to start and hold up
# the reads that follow. Requests and their descriptors are such structs. Tuned for a newer processor it uses plain stores up to
# 256 bytes; the code still runs on every x86-64.
if cc.has_multi_arguments('-mtune=icelake-server', '-mstringop-strategy=libcall')
  add_project_arguments('-mtune=icelake-server', '-mstringop-strategy=libcall', language: 'c')
endif

# A release has at least -O2 throughout. The quick build, which the quickstart and the tests share, spends the compiler's time only where a
# profile shows the program's.
quick = get_option('quick').enabled()
if get_option('quick').auto() and fs.is_dir('build/quick')
  quick = fs.is_samepath(meson.project_build_root(), 'build/quick')
endif
hot_args = []  # the inner loops: the store, checksums and placement
warm_args = [] # every request passes through once; -O2 would save about 1 % of its instructions
cold_args = [] # commands, management and recovery
if get_option('optimization') == '3'
  hot_args = ['-O3']
  add_project_arguments('-O2', language: 'c')
  if host_machine.cpu_family() == 'x86_64' # these processors reorder instructions themselves
    add_project_arguments(cc.get_supported_arguments('-fno-schedule-insns2'), language: 'c')
  endif
  if quick
    # For this warning gcc reads the source files a second time. The other builds give it, and clang-format checks the indentation.
    add_project_arguments(cc.get_supported_arguments('-Wno-misleading-indentation', '-gno-column-info'), language: 'c')
    warm_args = ['-O1']
    # At this level gcc does not follow conditions far enough for that warning. The build with sanitizers in --full gives it.
    cold_args = ['-Og'] + cc.get_supported_arguments('-Wno-maybe-uninitialized')
  else # CI does not see the warnings that only the optimizer finds in these files, so they must not stop a user's build
    warm_args = ['-Wno-error']
    cold_args = ['-Wno-error']
  endif
endif

# Every file tells the fuzzer what it runs through, so only the fuzz targets can be linked: ninja fuzzers.
fuzz_args = ['-fsanitize=fuzzer']
fuzzers = []
if get_option('fuzz')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

# For long runs. meson has malloc() fill all memory that it gives out and takes back, which is up to two thirds of their time;
# short runs keep that, and ASan fills by itself.
unperturbed = 'MALLOC_PERTURB_=0'

# Tests spend their time in what they test. With little optimisation their own code compiles in a quarter of the time; those
# that compute much themselves ask for searching_args.
optimised = get_option('optimization') not in ['0', 'g', 'plain']
searching_args = optimised ? ['-O' + {'none': '2'}.get(get_option('b_sanitize'), '1')] : []

inc = include_directories('src', 'include')

# Without tests, meson leaves out every target that depends on one of these two. Both bring the simulated scheduler, network and disk.
subdir('tests/doubles') # tests_only
cmocka_dep = declare_dependency(dependencies: [tests_only, dependency('cmocka', required: false)],
  compile_args: optimised ? ['-Og', '-g1'] : [],
  link_args: cc.get_supported_link_arguments('-fuse-ld=gold'))

subdir('include')
subdir('src')
subdir('docs/man')
install_subdir('docs', exclude_directories: 'man', strip_directory: true, install_dir: get_option('datadir') / 'daos/manual')
subdir('examples')
if get_option('tests') and get_option('server')
  subdir('tests')
  subdir('bench')
endif
if get_option('fuzz')
  alias_target('fuzzers', fuzzers)
endif
