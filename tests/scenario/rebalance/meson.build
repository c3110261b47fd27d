# The rules of catch-ups, recoveries and collections (protocol/rebalancing.md#catching-up, protocol/recovery.md#rules,
# protocol/tombstones.md#steps).
foreach name : ['abandoned', 'catch_up', 'fork', 'former_replica', 'initial_copy', 'memory',
                'pacing', 'raised_epoch', 'restored', 'resume', 'slow_reads', 'sync_repair']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'rebalance/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
