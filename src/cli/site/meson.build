# Nothing here goes into /etc or the directories of systemd, so that installing again overwrites nothing that a site has edited.
server = have['server'] ? ['daos_server'] : []
if have['server']
  install_data('daos_server.yml', install_dir: 'share/daos/config', install_mode: 'rw-r--r--')
endif
install_data('daos_agent.yml', 'daos_control.yml', 'daos_s3.conf', install_dir: 'share/daos/config', install_mode: 'rw-r--r--')
foreach daemon : server + ['daos_agent', 'daos_s3']
  unit = daemon + '.service'
  configure_file(input: unit + '.in', output: unit, configuration: paths, install_dir: 'share/daos/systemd', install_mode: 'rw-r--r--')
endforeach
foreach daemon : server + ['daos_agent']
  install_data(daemon + '.logrotate', rename: daemon, install_dir: 'share/daos/logrotate', install_mode: 'rw-r--r--')
endforeach

configure_file(input: 'set-up-host.sh', output: 'set-up-host.sh', configuration: paths, install_dir: 'share/daos', install_mode: 'rwxr-xr-x')
install_data('60-daos.conf', install_dir: 'share/daos/sysctl', install_mode: 'rw-r--r--')

foreach command : ['daos', 'daos-deploy', 'dmg', 'daos_agent', 'daos_s3', 'dfuse', 'self_test'] + (have['server'] ? ['daos_server', 'daos-local'] : [])
  install_data('completion.bash', rename: command, install_dir: 'share/bash-completion/completions', install_mode: 'rw-r--r--')
endforeach

# Every distribution searches share/pkgconfig, but Debian does not search lib64/pkgconfig.
foreach name, about : {
  'daos': ['pools, containers and objects', 'uuid', '-ldaos -ldaos_common -lgurt'],
  'dfs': ['files and directories in a container', 'daos', '-ldfs'],
  'duns': ['paths that lead to containers', 'daos', '-lduns'],
}
  configure_file(input: 'library.pc.in', output: name + '.pc', install_dir: 'share/pkgconfig', install_mode: 'rw-r--r--', configuration: {
    'name': name, 'description': about[0], 'requires': about[1], 'libs': about[2], 'libdir': get_option('libdir'),
    'prefix': get_option('prefix').replace(' ', '\\ '), 'version': api_version, 'release': meson.project_version(),
  })
endforeach
