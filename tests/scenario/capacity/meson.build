# Large and slow disks.
foreach name : ['background', 'full_replicas', 'guards', 'missing_chunks', 'rebalance', 'slow_chunks', 'space']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'capacity/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
