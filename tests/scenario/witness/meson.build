# Two data nodes and a witness.
foreach name : ['cost', 'rules']
  test('scenario_witness_' + name, executable('scenario_witness_' + name, 'test_' + name + '.c',
                                              include_directories: include, link_with: scenario_lib,
                                              dependencies: [cmocka, rocksdb, threads]),
       suite: 'scenario', timeout: 120)
endforeach
