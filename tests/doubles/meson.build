sim_source = files('runtime/sim.c')
map_testing_source = files('cluster/map/map_testing.c')

tests_only = disabler()
if get_option('tests')
  tests_only = declare_dependency(include_directories: '.',
    link_with: static_library('sim', sim_source, 'net/fabric/fabric_sim.c', 'store/dev/image.c', 'store/dev/mem.c', include_directories: inc))
endif
