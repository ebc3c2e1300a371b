monitor_sources = files('ask.c', 'daos_names.c', 'events.c', 'exporter.c', 'jobs.c', 'monitor.c', 'rates.c', 'status.c', 'usage.c')
foreach name : ['index.html', 'status.css', 'status.js']
  monitor_sources += custom_target(name + '.inc', input: 'page' / name, output: name + '.inc', capture: true,
    command: ['sh', '-c', 'od -An -v -tu1 "$1" | sed "s/[0-9][0-9]*/&,/g"', 'sh', '@INPUT@'])
endforeach
install_data('alerts.yml', 'dashboard.json', install_dir: get_option('datadir') / 'daos' / 'monitoring')
