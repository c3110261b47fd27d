# Jobs whose work must not grow with the store.
foreach name : ['clean_end', 'repair_pace']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'scale/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
