install_man('daos.1', 'dfuse.1', 'start-dfuse.sh.1', 'launch-dfuse.sh.1', 'clean-dfuse.sh.1', 'job-nodes.sh.1',
  'daos_agent.8', 'dmg.8')
install_man('daos_metrics.1', 'self_test.1', 'daos_remote.1')
install_man('daos_s3.8', 'daos-deploy.8', 'daos-csi.8')
install_man('libpil4dfs.7', 'libioil.7', 'libdaos.7')
install_man('launch-dfuse-with-caching.sh.1', 'launch-dfuse_user_clush.sh.1')
install_man('launch-dfuse_perf.sh.1', 'daos-agent-dir.sh.1', 'daos-prologue.sh.8', 'daos-epilogue.sh.8', 'daos-pbs-hook.8')
if have['server']
  install_man('daos_server.8', 'vos_dump.8', 'daos-local.1')
endif
# A build may leave programs out. With sanitizers, only these tests would need them.
foreach page : ['daos.1', 'dmg.8', 'daos_metrics.1', 'self_test.1', 'dfuse.1', 'daos_s3.8', 'daos_agent.8', 'daos_server.8', 'vos_dump.8']
  tool = fs.stem(page)
  if is_variable(tool) and get_option('b_sanitize') == 'none'
    test('man_' + tool, find_program('check.sh'), args: [get_variable(tool), files(page)], suite: 'cli')
  endif
endforeach
if have['server']
  test('man_daos_local', find_program('check.sh'), args: files('../../src/cli/local/daos-local.sh', 'daos-local.1'), suite: 'cli')
endif
