# The verdict about a cluster of real cores.
foreach name : ['advice', 'clock_offsets', 'rebalance_progress', 'remedies', 'routine']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: [scenario_lib, verdict_lib],
                       dependencies: [cmocka, jansson, rocksdb, threads])
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
