configure_file(input: 'daos-deploy', output: 'daos-deploy', configuration: paths + {'version': meson.project_version()},
  install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
install_subdir('collection', strip_directory: true, install_dir: 'share/ansible/collections/ansible_collections/daos/deploy',
  install_mode: 'rw-r--r--')

helper = executable('daos-deploy-helper', 'helper.c', c_args: cold_args, include_directories: inc, dependencies: hardware_dep,
  install: true, install_dir: get_option('libdir') / 'daos')

foreach name : ['command', 'plan', 'planner']
  test('deploy_' + name, find_program('test_' + name + '.py'), env: {'DAOS_DEPLOY_HELPER': helper.full_path()}, depends: helper,
    suite: ['cli', 'deploy'] + (name == 'plan' ? ['full'] : []))
endforeach
