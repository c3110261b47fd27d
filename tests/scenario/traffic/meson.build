# The messages and bytes that operations cost.
foreach name : ['anti_entropy', 'attribute_puts', 'chunk_retries', 'deltas', 'epochs', 'hints', 'former_replica', 'relay', 'removal', 'small_changes']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'traffic/' + name: program}
  test('scenario_traffic_' + name, program, suite: 'scenario', timeout: 120)
endforeach
