# The package as it is installed into the prefix. setup.py builds a wheel of the same files.
if not get_option('python')
  site_packages = ''
  subdir_done()
endif
python_dep = dependency(python_pc, method: 'pkg-config')
site_packages = get_option('libdir') / 'python' + python_dep.version() / 'site-packages'

# native.h says which versions have the stable ABI.
shared_module(python_dep.version().version_compare('>= 3.11') ? '_native.abi3' : '_native',
  'native/module.c', 'native/handle.c', 'native/files.c', 'native/batch.c', 'native/kv.c', 'native/system.c',
  'native/memory.c', 'native/vectors.c',
  name_prefix: '',
  c_args: warm_args,
  dependencies: [python_dep.partial_dependency(compile_args: true), libdfs_dep, libduns_dep],
  override_options: ['b_lundef=false'],
  install: true, install_dir: site_packages / 'pydaos', install_rpath: '$ORIGIN/../../..')
install_subdir('pydaos', install_dir: site_packages, exclude_directories: ['__pycache__', 'torch/__pycache__'])

# fsspec finds the protocol daos:// through the entry point.
dist_info = site_packages / 'pydaos-' + meson.project_version() + '.dist-info'
configure_file(input: 'METADATA.in', output: 'METADATA', configuration: {'VERSION': meson.project_version()}, install_dir: dist_info)
install_data('entry_points.txt', install_dir: dist_info)
