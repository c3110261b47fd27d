# Why the rules for one key are needed: each story fails without its rule (../rule.h).
foreach name : ['chosen', 'convergence', 'covers', 'old_ops', 'stale_leader', 'two_layouts', 'unsynced']
  test('scenario_' + name, executable('scenario_' + name, 'test_' + name + '.c',
                                      include_directories: include, link_with: scenario_lib,
                                      dependencies: [cmocka, rocksdb, threads]),
       suite: 'scenario', timeout: 120)
endforeach
