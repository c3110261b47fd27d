foreach name : ['durable', 'late_put', 'overdue', 'rebalance', 'sloppy_put', 'stalled_put', 'stamps']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'snapshots/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 300)
endforeach
