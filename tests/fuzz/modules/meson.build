remote_files = [remote_link_files, files('../../../src/mover/fs.c', '../../../src/mover/fs_kernel.c', '../../../src/toolkit/target/lanes.c')]
agent_dep = declare_dependency(link_with: agent_lib, dependencies: [proto_dep, client_control_dep, dependency('threads')])
# By name: the suite, what it needs, and whether its ordinary test runs over corpus/NAME or makes its own inputs.
module_targets = {
  'wire': ['net', net_dep, 'corpus'],
  'tcp': ['net', net_dep, 'corpus'],
  'obj_proto': ['proto', proto_dep, 'corpus'],
  'pipeline': ['proto', proto_dep, 'runs'],
  'rcodec': ['raft', raft_dep, 'corpus'],
  'agent': ['server', agent_dep, 'corpus'],
  's3_wire': ['s3', s3_wire_dep, 'corpus'],
  'remote': ['cli', declare_dependency(sources: [remote_files, files('../fuzz_runs.c')], dependencies: [client_dep, dependency('jansson')]), 'runs'],
}
foreach name, target : module_targets
  common = {'sources': 'fuzz_@0@.c'.format(name), 'dependencies': [target[1], tests_only], 'include_directories': [inc, include_directories('..')]}
  program = 'fuzz_@0@_@1@'.format(name, target[2])
  test(program, executable(program, kwargs: common, c_args: '-DFUZZ_@0@_MAIN'.format(target[2].to_upper())),
    args: target[2] == 'corpus' ? [meson.current_source_dir() / 'corpus' / name] : [], suite: target[0])
  if get_option('fuzz')
    fuzzers += executable('fuzz_' + name, kwargs: common, link_args: fuzz_args)
  endif
endforeach
