foreach name : ['renewal', 'return', 'second_name']
  test('scenario_' + name, executable('scenario_' + name, 'test_' + name + '.c',
                                      include_directories: include, link_with: scenario_lib,
                                      dependencies: [cmocka, rocksdb, threads]),
       suite: 'scenario', timeout: 120)
endforeach
