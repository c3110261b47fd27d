test('scenario_expect', executable('scenario_expect', 'test_expect.c', '../cluster.c',
                                   include_directories: include, link_with: [core_lib, store_lib],
                                   dependencies: [cmocka, rocksdb, threads]),
     suite: 'scenario', timeout: 120)
