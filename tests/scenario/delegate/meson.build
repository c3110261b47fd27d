test('scenario_delegate', executable('scenario_delegate', 'test_delegate.c',
                                     include_directories: include, link_with: scenario_lib,
                                     dependencies: [cmocka, rocksdb, threads]),
     suite: 'scenario', timeout: 120)
