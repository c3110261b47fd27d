# Why the rules for one key are needed: each story fails without its rule (../rule.h).
foreach name : ['chosen', 'convergence', 'covers', 'old_ops', 'stale_leader', 'two_layouts', 'unsynced']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {'consensus/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
