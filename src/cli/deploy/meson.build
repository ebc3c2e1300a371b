install_data('daos-deploy', install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
install_subdir('collection', strip_directory: true, install_dir: 'share/ansible/collections/ansible_collections/daos/deploy',
  install_mode: 'rw-r--r--')

foreach name : ['command', 'plan']
  test('deploy_' + name, find_program('test_' + name + '.py'), suite: ['cli', 'deploy'])
endforeach
