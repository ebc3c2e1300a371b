project('daos', 'c',
  version: '2.8.0',
  license: 'Apache-2.0',
  meson_version: '>= 1.0.0',
  default_options: [
    'c_std=gnu11',
    'warning_level=2',
    'werror=true',
    'buildtype=release',
    'b_ndebug=false',
    'libdir=lib64',
    'default_library=static',
  ])

fs = import('fs')
cc = meson.get_compiler('c')

add_project_arguments(
  '-D_GNU_SOURCE',
  '-DDAOS_VERSION_STR="@0@"'.format(meson.project_version()),
  '-g',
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

# Only gcc knows this one.
add_project_arguments(cc.get_supported_arguments('-Wno-format-truncation'), language: 'c')

# gcc clears and copies structs from about 80 bytes on with "rep stos" and "rep movs", which take 35 cycles to start and hold up
# the reads that follow. Requests and their descriptors are such structs. Tuned for a newer processor it uses plain stores up to
# 256 bytes; the code still runs on every x86-64.
if cc.has_argument('-mstringop-strategy=libcall')
  add_project_arguments('-mtune=icelake-server', '-mstringop-strategy=libcall', language: 'c')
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
cmocka_dep = declare_dependency(dependencies: dependency('cmocka'),
  compile_args: optimised ? ['-Og', '-g1'] : [],
  link_args: cc.get_supported_link_arguments('-fuse-ld=gold'))

inc = include_directories('src', 'include')

subdir('include')
subdir('src')
subdir('tests')
subdir('docs/man')
subdir('examples')
if fs.exists('bench/meson.build')
  subdir('bench')
endif
if get_option('fuzz')
  alias_target('fuzzers', fuzzers)
endif
