program = executable('scenario_expect', 'test_expect.c', include_directories: include,
                     link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
scenarios += {'platform/expect': program}
test('scenario_expect', program, suite: 'scenario', timeout: 120)
