# The libraries link the C library alone and load libdfs when a program first needs it. Their
# wrappers define the functions that fortification would inline, and run in programs that were
# built without a sanitizer.
preload_args = ['-U_FORTIFY_SOURCE']
preload_deps = [dependency('uuid').partial_dependency(compile_args: true), dependency('threads'),
  cc.find_library('dl', required: false)]

if get_option('b_sanitize') == 'none' and not get_option('fuzz')
  preload_common = static_library('preload', 'append.c', 'choice.c', 'copy.c', 'data.c', 'fd_table.c', 'files.c', 'guard.c', 'hidden.c',
    'init.c', 'job.c', 'libdfs.c', 'mappings.c', 'mounts.c', 'position.c', 'real.c', 'report.c', 'signals.c',
    'stack.c', 'streams.c', 'wrap_data.c', 'wrap_open.c', '../../base/invariant.c',
    include_directories: inc, c_args: preload_args, dependencies: preload_deps, pic: true)

  foreach name, sources : {
    'ioil': ['ioil.c'],
    'pil4dfs': ['pil4dfs.c', 'names/change.c', 'names/covered.c', 'names/create.c', 'names/dirs.c', 'names/lazy.c', 'names/stat.c', 'names/wrap_child.c', 'names/wrap_lazy.c',
      'fs_type.c', 'standalone.c', 'standalone_dir.c', 'standalone_file.c',
      'standalone_names.c', 'standalone_path.c', 'wrap_attrs.c', 'wrap_exec.c', 'wrap_names.c', 'wrap_stat.c',
      'wrap_unsupported.c'],
  }
    shared_library(name, sources, link_whole: preload_common, include_directories: inc,
      c_args: preload_args, link_args: ['-Wl,-z,nodelete'], dependencies: preload_deps, install: true)
  endforeach
endif
