# A copy of a script finds the installed programs by the path that is filled in here.
foreach script : [
  'start-dfuse.sh', 'launch-dfuse.sh', 'launch-dfuse_perf.sh', 'clean-dfuse.sh',
  'daos-agent-dir.sh', 'daos-prologue.sh', 'daos-epilogue.sh',
]
  configure_file(input: script, output: script, configuration: paths,
    install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
endforeach
# Other sites' names of the same script. Its mounts cache, and allow shared mappings.
foreach name : ['launch-dfuse-with-caching.sh', 'launch-dfuse_user_clush.sh']
  configure_file(input: 'launch-dfuse.sh', output: name, configuration: paths,
    install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
endforeach
install_data('job-nodes.sh', install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
install_data('job-hooks.sh', 'mount-points.sh', install_dir: 'share/daos', install_mode: 'rw-r--r--')
foreach file : ['hook.py', 'hooks.qmgr']
  configure_file(input: 'pbs' / file, output: file, configuration: paths + {'datadir': get_option('prefix') / 'share'},
    install_dir: 'share/daos/pbs', install_mode: 'rw-r--r--')
endforeach

foreach module, other : {'daos': 'daos_perf', 'daos_perf': 'daos'}
  install_data(
    configure_file(input: 'modulefile.tcl', output: module + '.tcl', configuration: {
      'module': module, 'other': other, 'prefix': get_option('prefix'),
      'libdir': get_option('libdir'), 'site_packages': site_packages, 'version': meson.project_version(),
    }),
    rename: 'base', install_dir: 'share/modulefiles' / module, install_mode: 'rw-r--r--')
endforeach
