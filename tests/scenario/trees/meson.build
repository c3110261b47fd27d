# Whole trees (fs/tree).
foreach name : ['walker', 'tree_costs']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: [scenario_lib, io_lib], dependencies: [cmocka, rocksdb, threads])
  scenarios += {'trees/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 300)
endforeach
