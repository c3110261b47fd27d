# The messages and bytes that operations cost.
foreach name : ['anti_entropy', 'deltas', 'hints', 'former_replica', 'small_changes']
  test('scenario_' + name, executable('scenario_' + name, 'test_' + name + '.c',
                                      include_directories: include, link_with: scenario_lib,
                                      dependencies: [cmocka, rocksdb, threads]),
       suite: 'scenario', timeout: 120)
endforeach
