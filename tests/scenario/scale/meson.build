# Work that must not grow with the store, counted at two sizes.
foreach name : ['differences', 'start']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'scale/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
program = executable('scenario_early_expiry', 'test_early_expiry.c', include_directories: include,
                     link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads],
                     link_args: '-Wl,--wrap=body_measure')
scenarios += {'scale/early_expiry': program}
test('scenario_early_expiry', program, suite: 'scenario', timeout: 120)
