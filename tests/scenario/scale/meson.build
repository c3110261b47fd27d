# Each job counts its work at two sizes of the store, so that one that starts to grow fails here.
foreach name : ['check_attempts', 'check_size']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads],
                       link_args: name == 'check_size' ? '-Wl,--wrap=base_realloc' : [])
  scenarios += {'scale/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
