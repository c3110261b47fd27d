foreach name : ['delegate', 'late_name', 'visitor']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'delegate/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
