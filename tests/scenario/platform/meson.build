test('scenario_expect', executable('scenario_expect', 'test_expect.c',
                                   include_directories: include, link_with: scenario_lib,
                                   dependencies: [cmocka, rocksdb, threads]),
     suite: 'scenario', timeout: 120)
