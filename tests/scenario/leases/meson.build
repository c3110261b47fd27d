foreach name : ['own_value', 'renewal', 'return', 'second_name']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'leases/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
