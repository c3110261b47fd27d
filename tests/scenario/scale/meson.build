# Work that must not grow with the store, counted at two sizes.
foreach name : ['differences', 'start']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'scale/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
