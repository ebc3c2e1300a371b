configure_file(input: 'daos-local.sh', output: 'daos-local', configuration: paths, install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
foreach script : ['local-trial.sh', 'local-trial-failure.sh']
  configure_file(input: script, output: script, configuration: paths, install_dir: 'share/daos', install_mode: 'rwxr-xr-x')
endforeach
install_data('local-image.sh', install_dir: 'share/daos', install_mode: 'rwxr-xr-x')
executable('daos-local-redundancy', 'redundancy.c', c_args: cold_args, include_directories: inc,
  install: true, install_dir: get_option('libdir') / 'daos')
