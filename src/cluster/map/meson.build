map_lib = static_library('map', 'pool_map.c', 'gap.c', 'map_msg.c', 'oclass.c', 'place.c', 'ec_layout.c',
  'racks.c', 'ring.c', 'ring_table.c', 'rows.c', 'seat.c',
  c_args: hot_args,
  include_directories: inc,
  dependencies: [base_dep, proto_dep],
  pic: true)

map_dep = declare_dependency(
  link_with: map_lib,
  include_directories: inc,
  dependencies: [base_dep, proto_dep])

foreach name : ['map', 'racks', 'seats', 'place_random', 'place_partial']
  test(name, executable('test_' + name, 'test_@0@.c'.format(name), map_testing_source, dependencies: [map_dep, cmocka_dep]),
    suite: name == 'racks' ? ['cluster', 'full'] : 'cluster')
endforeach
test('map_msg', executable('test_map_msg', 'test_map_msg.c', dependencies: [map_dep, cmocka_dep]), suite: 'cluster')
test('place', executable('test_place', 'test_place.c', map_testing_source,
  c_args: searching_args, dependencies: [map_dep, cmocka_dep]), suite: ['cluster', 'full', 'bulk'])
test('ring', executable('test_ring', 'test_ring.c', map_testing_source, dependencies: [map_dep, cmocka_dep]),
  args: files('vectors.txt'), suite: 'cluster')
test('ec_layout', executable('test_ec_layout', 'test_ec_layout.c', dependencies: [map_dep, cmocka_dep]), suite: 'cluster')
