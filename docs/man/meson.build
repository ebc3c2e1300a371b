install_man('daos.1', 'dfuse.1', 'start-dfuse.sh.1', 'launch-dfuse.sh.1', 'clean-dfuse.sh.1', 'job-nodes.sh.1',
  'daos_agent.8', 'dmg.8')
install_man('daos_metrics.1', 'self_test.1')
install_man('daos_s3.8', 'daos-deploy.8')
install_man('libpil4dfs.7', 'libioil.7')
install_man('launch-dfuse_perf.sh.1', 'daos-agent-dir.sh.1', 'daos-prologue.sh.8', 'daos-epilogue.sh.8')
pages = {
  'cli/daos/daos': 'daos.1',
  'cli/dmg/dmg': 'dmg.8',
  'cli/metrics/daos_metrics': 'daos_metrics.1',
  'cli/self_test/self_test': 'self_test.1',
  'posix/fuse/dfuse': 'dfuse.1',
  's3/daos_s3': 'daos_s3.8',
  'server/agent/daos_agent': 'daos_agent.8',
}
if have['server']
  install_man('daos_server.8', 'vos_dump.8', 'daos-local.1')
  pages += {'server/control/daos_server': 'daos_server.8', 'server/vos_dump/vos_dump': 'vos_dump.8'}
endif
foreach tool, page : pages
  test('man_' + fs.stem(page), find_program('check.sh'),
    args: [meson.project_build_root() / 'src' / tool, files(page)], suite: 'cli')
endforeach
