foreach name : ['deletions', 'sorted']
  program = executable('scenario_listing_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'listing/' + name: program}
  test('scenario_listing_' + name, program, suite: 'scenario', timeout: 120)
endforeach
