# Two data nodes and a witness.
foreach name : ['cost', 'durable', 'rules']
  program = executable('scenario_witness_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'witness/' + name: program}
  test('scenario_witness_' + name, program, suite: 'scenario', timeout: 120)
endforeach
