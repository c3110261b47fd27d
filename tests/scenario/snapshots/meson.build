foreach name : ['stalled_put']
  test('scenario_' + name, executable('scenario_' + name, 'test_' + name + '.c', '../cluster.c',
                                      include_directories: include, link_with: [core_lib, store_lib],
                                      dependencies: [cmocka, rocksdb, threads]),
       suite: 'scenario', timeout: 120)
endforeach
