test('scenario_renewal', executable('scenario_renewal', 'test_renewal.c',
                                    include_directories: include, link_with: scenario_lib,
                                    dependencies: [cmocka, rocksdb, threads]),
     suite: 'scenario', timeout: 120)
