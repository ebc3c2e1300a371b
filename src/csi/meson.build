protoc = find_program('protoc', required: false)
if protoc.found()
  custom_target('csi_messages', input: 'csi.proto', output: 'csi.desc', build_by_default: true,
    command: [protoc, '--proto_path=@CURRENT_SOURCE_DIR@', '--descriptor_set_out=@OUTPUT@', '@INPUT@'],
    install: true, install_dir: 'share/daos/csi/daos_csi')
  configure_file(input: 'daos-csi.py', output: 'daos-csi', configuration: {'VERSION': meson.project_version()},
    install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
  install_subdir('daos_csi', install_dir: 'share/daos/csi', install_mode: 'rw-r--r--', exclude_directories: '__pycache__')
  install_subdir('chart', install_dir: 'share/daos/csi', install_mode: 'rw-r--r--')
else
  warning('protoc is missing (package protobuf-compiler), so daos-csi is not built')
endif
