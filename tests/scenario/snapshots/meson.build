foreach name : ['absent_node', 'carried_values', 'durable', 'kept_chunks', 'late_put', 'overdue', 'sloppy_put',
                'slow_flush', 'split_clocks', 'stalled_put', 'stamps', 'while_moving']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'snapshots/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 300)
endforeach
