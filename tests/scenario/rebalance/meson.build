# The rules of catch-ups, recoveries and collections (PROTOCOL 7 and 8).
foreach name : ['catch_up', 'former_replica', 'raised_epoch']
  test('scenario_' + name, executable('scenario_' + name, 'test_' + name + '.c',
                                      include_directories: include, link_with: scenario_lib,
                                      dependencies: [cmocka, rocksdb, threads]),
       suite: 'scenario', timeout: 120)
endforeach
