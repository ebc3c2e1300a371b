# By name: the objects that a target takes from a program or library, what else it needs, and its number of seeded inputs.
parser_targets = {
  'label': [[], [store_low_dep], 2000],
  'superblock': [[], [superblock_dep, tests_only], 2000],
  'handles': [dfs_all_objects, [sim_cluster_dep], 4000],
  'takeover': [[], [base_dep, dependency('fuse3').partial_dependency(compile_args: true), dependency('threads')], 4000],
  'backup': [daos.extract_all_objects(recursive: false), daos_deps, 4000],
}
foreach name, target : parser_targets
  common = {'objects': target[0], 'dependencies': target[1], 'include_directories': inc}
  test('fuzz_' + name, executable('fuzz_@0@_runs'.format(name), name + '.c', 'main.c', '../fuzz_runs.c', kwargs: common,
    c_args: '-DFUZZ_RUNS=@0@'.format(target[2]), link_args: '-Wl,--wrap=main'), suite: 'parsers')
  if get_option('fuzz')
    fuzzers += executable('fuzz_' + name, name + '.c', 'main.c', kwargs: common, link_args: fuzz_args + '-Wl,--wrap=main')
  endif
endforeach
