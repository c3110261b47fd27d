# The driver that all scenarios share, compiled once.
scenario_lib = static_library('scenario', 'cluster.c', 'mounted.c', 'rule.c',
                              '../sim/body_model.c', '../sim/broken.c', '../sim/disk.c',
                              include_directories: [include, include_directories('..')],
                              link_with: [fs_lib, core_lib, store_lib], dependencies: cmocka)
# Stories of a few whole nodes on virtual time: one line each.
foreach name : [
  'admin_log',
  'bodies',
  'busy',
  'change',
  'chunks',
  'clocks',
  'coded',
  'collect',
  'copies',
  'doubt',
  'follow',
  'get',
  'gone',
  'heard',
  'interleavings',
  'lead',
  'lease',
  'incomplete',
  'level',
  'list',
  'load',
  'move',
  'orphans',
  'past',
  'put',
  'retire',
  'retried',
  'sealing',
  'slow_disk',
  'sloppy',
  'sweep',
  'times',
  'told',
  'unheld',
  ]
  test('scenario_' + name, executable('scenario_' + name, 'test_' + name + '.c',
                                      include_directories: include, link_with: scenario_lib,
                                      dependencies: [cmocka, rocksdb, threads]),
       suite: 'scenario', timeout: 120)
endforeach
# With the file layer on top.
foreach name : ['bury', 'check_passes', 'losses', 'parent', 'rename_races', 'renamed', 'round_trips', 'sum', 'quota']
  test('scenario_' + name, executable('scenario_' + name, 'test_' + name + '.c',
                                      include_directories: include, link_with: scenario_lib,
                                      dependencies: [cmocka, rocksdb, threads]),
       suite: 'scenario', timeout: 120)
endforeach
subdir('capacity')
subdir('consensus')
subdir('delegate')
subdir('leases')
subdir('platform')
subdir('rebalance')
subdir('snapshots')
subdir('traffic')
subdir('witness')
